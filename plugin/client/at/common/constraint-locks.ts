// Lock keys for the unique values and parent rows that a rollback depends on, besides the changed rows themselves. A
// branch holds these keys, and a change that would break its rollback checks them first.
//
//   a branch that has          holds     checked by a change that
//   freed a unique value       `value`   takes that value
//   added a possible parent    `parent`  refers to it
//   removed a reference        `needed`  removes that parent

import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { NetChange, Row } from './changes.ts'
import type { Columns, Constraints } from './engine.ts'
import { tableInLockKeys } from './lock-keys.ts'

/**
 * Many branches may need one parent, but locks are exclusive. So each parent has this many keys (stripes): a branch
 * holds one of them, and a change that removes the parent checks all. A branch whose stripe is taken holds a key of its
 * own instead, and names that key in its undo log.
 */
const STRIPES = 32
/** The limit for each list of keys. Further values of a bulk change are not protected. */
const MAX_KEYS = 10_000

export type Key = readonly [table: string, key: string]

export interface ConstraintLocks {
  readonly held: string
  readonly checked: string
  /** The `needed` keys of the parents that the change removes, without stripes. */
  readonly removed: readonly Key[]
  needed(xid: string): { readonly striped: readonly Key[]; readonly own: readonly Key[] }
}

/** @param net the net changes, with each table named by its `lockName` */
export function constraintLocksOf(net: readonly NetChange[], { uniques, foreignKeys }: Constraints): ConstraintLocks {
  const byTable = Map.groupBy(net, ({ table }) => table)
  const held: Key[] = []
  const checked: Key[] = []
  const needed: Key[] = []
  const removed: Key[] = []

  /**
   * Adds a key for each value that rows of `side` have lost or gained.
   * @param owner the columns that name the key
   */
  function add(
    to: Key[],
    kind: string,
    image: 'before' | 'after',
    side: Columns & { condition?: readonly string[] },
    owner: Columns = side
  ) {
    for (const change of byTable.get(side.table) ?? []) {
      const { before, after, [image]: row } = change
      const hasChanged = [...side.columns, ...(side.condition ?? [])].some((name) => before?.[name] !== after?.[name])
      const values = row && hasChanged && valuesIn(row, side.columns, owner.isLoose)
      if (values && to.length < MAX_KEYS) to.push([owner.table, digestOf([kind, owner.columns, values])])
    }
  }

  for (const unique of uniques) {
    add(held, 'value', 'before', unique)
    add(checked, 'value', 'after', unique)
  }
  const parents = new Map<string, Columns>()
  for (const { child, parent } of foreignKeys) {
    add(checked, 'parent', 'after', child, parent)
    add(needed, 'needed', 'before', child, parent)
    if (byTable.has(parent.table)) parents.set(JSON.stringify(parent), parent)
  }
  for (const parent of parents.values()) {
    add(held, 'parent', 'after', parent)
    add(removed, 'needed', 'before', parent)
  }
  const inStripe = (stripe: number, [table, key]: Key): Key => [table, key + (stripe % STRIPES).toString(36)]
  for (const key of removed.slice(0, MAX_KEYS / STRIPES))
    for (let i = 0; i < STRIPES; i++) checked.push(inStripe(i, key))
  return {
    held: spell(held),
    checked: spell(checked),
    removed,
    needed: (xid) => ({
      striped: needed.map((key) => inStripe(crc32(xid), key)),
      own: needed.map(([table, key]) => [table, `${key}-${hash('sha1', xid).slice(0, 10)}`])
    })
  }
}

/** Undefined if a value is null, because null is never a duplicate, and refers to nothing. */
function valuesIn(row: Row, columns: readonly string[], isLoose = false): string[] | undefined {
  const values = columns.map((name) => row[name])
  if (!values.every((value) => typeof value === 'string')) return undefined
  return isLoose ? values.map((text) => text.normalize('NFKD').replace(/\p{M}/gu, '').toUpperCase().trim()) : values
}

/**
 * The digest looks like an escaped key, so the console does not show it as a row. It is in lower case, because Java's
 * db mode ignores the case of keys.
 */
function digestOf(parts: unknown): string {
  return `%00${hash('sha1', JSON.stringify(parts)).slice(0, 12)}`
}

/** Selects the keys in `ownKeys` that protect one of the removed parents. */
export function keysAbout(removed: readonly Key[], ownKeys: readonly Key[]): Key[] {
  const parents = new Set(removed.map(String))
  return ownKeys.filter(([table, key]) => parents.has(String([table, key.split('-')[0]])))
}

export function spell(keys: readonly Key[]): string {
  const byTable = Map.groupBy(keys, ([table]) => table)
  return Array.from(
    byTable,
    ([table, own]) => `${tableInLockKeys(table)}:${[...new Set(own.map(([, key]) => key))]}`
  ).join(';')
}
