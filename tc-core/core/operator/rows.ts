// The rows of a branch, read from its lock key. A lock key may name 50,000 rows, so only those that are shown become
// objects.
import type { Branch } from '../model/global-session.ts'
import { loggedKey, type Row } from '../model/lock-key.ts'
import { locksRows } from '../model/modes.ts'

/**
 * Calls `each` with the table, and with start and end of the primary key, until it returns true. Reads the same rows as
 * parseLockKey.
 */
function eachRow(lockKey: string, each: (table: string, from: number, to: number) => boolean): void {
  // Both searches go on where they ended, because a key without commas may have thousands of tables.
  let comma = -1
  for (let at = 0; at < lockKey.length;) {
    const semicolon = lockKey.indexOf(';', at)
    const end = semicolon < 0 ? lockKey.length : semicolon
    const colon = lockKey.indexOf(':', at)
    if (colon < 0 || colon > end || isBlank(lockKey, colon + 1, end)) return
    const table = lockKey.slice(at, colon)
    for (let from = colon + 1; from <= end;) {
      if (comma < from) comma = lockKey.indexOf(',', from)
      if (comma < 0) comma = lockKey.length
      const to = Math.min(comma, end)
      if (!isBlank(lockKey, from, to) && each(table, from, to)) return
      from = to + 1
    }
    at = end + 1
  }
}

function isBlank(text: string, from: number, to: number): boolean {
  const first = text.charCodeAt(from)
  return from === to || ((first <= 0x20 || first >= 0x80) && text.slice(from, to).trim() === '')
}

/** The first `max` rows of a branch, and how many it has. */
export function rowsOf({ branchType, lockKey }: Branch, max: number): { rows: Row[]; count: number } {
  const rows: Row[] = []
  let count = 0
  if (locksRows(branchType)) {
    eachRow(lockKey, (table, from, to) => {
      if (count++ < max) rows.push({ table, pk: lockKey.slice(from, to) })
      return false
    })
  }
  return { rows, count }
}

/**
 * Whether the branch has this row.
 * @param wanted a primary key, or `table:key`
 */
export function hasRow({ branchType, lockKey }: Branch, wanted: string): boolean {
  const text = loggedKey(wanted)
  // The text after the last colon is certainly part of the primary key. A plain search for it rules most branches out.
  const part = text.slice(text.lastIndexOf(':') + 1)
  if (!locksRows(branchType) || !lockKey.includes(part)) return false
  let isFound = false
  eachRow(lockKey, (table, from, to) => {
    const isNamed = text.length === table.length + 1 + to - from && text.startsWith(`${table}:`)
    isFound = (isNamed || text.length === to - from) && text.endsWith(lockKey.slice(from, to))
    return isFound
  })
  return isFound
}
