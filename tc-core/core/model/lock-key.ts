// Lock keys: `table:pk,pk;table:pk`. Clients escape nothing, so their lock keys are read with care. Logged lock keys
// have only one meaning.
import { createHash } from 'node:crypto'
import type { AnswerCode } from '../../base/errors.ts'
import { MAX_TEXT_BYTES } from '../../base/limits.ts'

export interface Row {
  readonly table: string
  readonly pk: string
}

/** The rows that a client named, and a lock key that every version reads as these rows. */
export interface LockKey {
  readonly rows: readonly Row[]
  readonly text: string
}

/**
 * Replaces a semicolon within a primary key in logged lock keys, because every version ends a table's keys at a real
 * one. It looks the same.
 */
const SEMICOLON = '\u037e'
const SEMICOLON_CODE = SEMICOLON.charCodeAt(0)
/**
 * Numbers, times, dates, and texts that begin or end with a blank are not table names: they are the middle of a primary
 * key.
 */
const NO_TABLE = /^[\d\s.+-]*$|^\d+-\d+-\d+T\d+$|^\s|\s$/

/** A row as it appears in error texts. */
export function rowName({ table, pk }: Row): string {
  return `${table}:${shownKey(pk)}`
}

/** Converts a logged primary key to the form that users know. */
export function shownKey(pk: string): string {
  return pk.replaceAll(SEMICOLON, ';')
}

/** The reverse of shownKey. */
export function loggedKey(key: string): string {
  return key.replaceAll(';', SEMICOLON)
}

/**
 * Reads a client's lock key, or returns an error with its details. Clients make sure that no primary key has a comma,
 * but it may have semicolons and colons. The text after a semicolon is another table only if it has a colon with no
 * comma before it; otherwise the primary key continues.
 * A key that could be read both ways in a different context is refused, because two transactions could miss each other
 * at their common row. So is a table name with a comma or semicolon, which could not be told from a primary key in
 * second place. Blank keys name no row.
 * @param max maximum rows; no more are read
 */
export function readLockKey(xid: string, lockKey: string, max: number): LockKey | [AnswerCode, ...unknown[]] {
  const rows: Row[] = []
  let table = ''
  /** The current primary key. It may continue after a semicolon. */
  let pk = ''
  /** Whether every version reads the same rows from the original text. */
  let isPlain = true
  /** Tables and keys read so far. Those that name no row count too, because they also take time. */
  let looks = 0
  const most = 2 * max
  for (let at = 0; at < lockKey.length && rows.length <= max && looks++ <= most;) {
    const semicolon = lockKey.indexOf(';', at)
    const end = semicolon < 0 ? lockKey.length : semicolon
    const part = lockKey.slice(at, end)
    const colon = part.indexOf(':')
    const comma = part.indexOf(',')
    let from = 0
    if (colon >= 0 && (comma < 0 || colon < comma)) {
      isPlain &&= at === 0 || pk.trim() !== ''
      add(rows, table, pk)
      table = part.slice(0, colon)
      if (at > 0 && NO_TABLE.test(table)) return ['SEATA_LOCK_KEY_UNCLEAR', xid, table.slice(0, 64)]
      const bytes = sizeOf(table)
      if (bytes > MAX_TEXT_BYTES) return ['SEATA_BRANCH_NAME_TOO_LONG', xid, 'table', bytes, MAX_TEXT_BYTES]
      pk = ''
      from = colon + 1
    } else if (at === 0) {
      const name = lockKey.slice(0, Math.max(0, lockKey.indexOf(':')))
      if (name !== '') return ['SEATA_LOCK_KEY_UNCLEAR', xid, name.slice(0, 64)]
      return { rows, text: lockKey }
    } else {
      pk += SEMICOLON
      isPlain = false
    }
    for (
      let next = part.indexOf(',', from);
      next >= 0 && rows.length <= max && looks++ <= most;
      next = part.indexOf(',', from)
    ) {
      add(rows, table, pk + part.slice(from, next))
      pk = ''
      from = next + 1
    }
    pk += part.slice(from)
    at = end + 1
  }
  add(rows, table, pk)
  if (rows.length > max || looks > most) return ['SEATA_TOO_MANY_LOCK_KEYS', xid, `more than ${max}`, max]
  return { rows, text: isPlain && !lockKey.includes(SEMICOLON) ? lockKey : writeLockKey(rows) }
}

/** Size in bytes; 0 if the length shows that it is small enough. */
function sizeOf(table: string): number {
  return table.length * 3 <= MAX_TEXT_BYTES ? 0 : Buffer.byteLength(table)
}

function shortened(table: string): string {
  return `${table.slice(0, 256)}…${createHash('sha256').update(table).digest('hex')}`
}

/** Adds a row. Semicolons at the end of a key are ignored: whether they belong to the key depends on what follows. */
function add(rows: Row[], table: string, pk: string): void {
  let end = pk.length
  while (end > 0 && pk.charCodeAt(end - 1) === SEMICOLON_CODE) end--
  const key = end === pk.length ? pk : pk.slice(0, end)
  if (key.trim() !== '') rows.push({ table, pk: key })
}

/**
 * Reads the rows of a logged lock key, in order. All versions read it alike, and as Seata's server does: a part without
 * `:` or without keys ends the reading, and blank keys are skipped. Older versions logged table names that are too long
 * for a snapshot: these are shortened, and stay different from each other.
 */
export function parseLockKey(lockKey: string): Row[] {
  const rows: Row[] = []
  if (lockKey === '') return rows
  for (const part of split(lockKey, ';')) {
    const colon = part.indexOf(':')
    if (colon < 0) break
    const name = part.slice(0, colon)
    const table = sizeOf(name) > MAX_TEXT_BYTES ? shortened(name) : name
    const keys = part.slice(colon + 1)
    if (keys.trim() === '') break
    for (const pk of split(keys, ',')) if (pk.trim() !== '') rows.push({ table, pk })
  }
  return rows
}

/** Like `String.split`, but faster if there is nothing to split, as in most lock keys. */
function split(text: string, separator: string): string[] {
  return text.includes(separator) ? text.split(separator) : [text]
}

/** The rows of a branch's lock key that its own fragment guards. Those of other homes are the last ones. */
export function rowsHere(lockKey: string, homes: readonly { readonly rows: number }[]): Row[] {
  const rows = parseLockKey(lockKey)
  for (const share of homes) rows.length -= share.rows
  return rows
}

/** The rows of a branch's lock key that other fragments guard, by home. */
export function rowsAtHomes(
  lockKey: string,
  homes: readonly { readonly home: number; readonly rows: number }[]
): [home: number, rows: Row[]][] {
  const rows = parseLockKey(lockKey)
  let end = rows.length - homes.reduce((sum, share) => sum + share.rows, 0)
  return homes.map((share) => [share.home, rows.slice(end, (end += share.rows))])
}

/** Writes a lock key. Reading it returns the same rows, grouped by table. */
export function writeLockKey(rows: readonly Row[]): string {
  const tables = new Map<string, string[]>()
  for (const { table, pk } of rows) {
    const keys = tables.get(table)
    if (keys) keys.push(pk)
    else tables.set(table, [pk])
  }
  return [...tables].map(([table, keys]) => `${table}:${keys.join(',')}`).join(';')
}
