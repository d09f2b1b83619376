// The row changes of a local transaction, their net effect, and the format in which `undo_log` keeps them.
//
// Each branch writes one row. Its column `rollback_info` holds the changes as JSON, such as {"changes": [{"table":
// "public.stock", "statement": 1, "before": {"free": "10", "item": "tea"}, "after": {"free": "9", "item": "tea"}}]}. On
// MySQL and MariaDB, timestamps are Unix seconds, and binary values are `\x` followed by hex digits.
//
// Two kinds of rows in `undo_log` are markers, and hold no changes:
// - The request to roll back a branch can arrive before the branch's local transaction has committed. The client then
//   writes a marker row with `log_status = 1`. If the local transaction tries to commit later, the marker makes that
//   commit fail, so no change is left behind.
// - Two permanent rows have the XID `fastify-seata`. One shows whether somebody has emptied or replaced `undo_log`, and
//   the other has the resource id of the database.

/** Each value as the database writes it, by column. No value ever becomes a JavaScript number or date. */
export type Row = Readonly<Record<string, string | null>>

export interface Change {
  /** As it is written in SQL. */
  readonly table: string
  /** On PostgreSQL, the oid of the table or its partition. */
  readonly relation?: string
  /** Changes of one statement have the same number. */
  readonly statement: number
  /** Null for an insert. */
  readonly before: Row | null
  /** Null for a delete. */
  readonly after: Row | null
  /** The version columns that the rollback of a later branch has raised in these images. */
  readonly raised?: readonly string[]
  /** The column `version` is data. This counts only for a rollback by a service that lacks `versionColumns`. */
  readonly assignsVersion?: boolean
}

export type NetChange = Omit<Change, 'statement'>

/** The columns of a table's primary key. */
export type KeyOf = (table: string) => readonly string[]

/**
 * The value of the column `context`. Java's client does not know this serializer, so it leaves such a branch to us.
 * Another format needs another name, and every later release has to read this one.
 */
export const UNDO_CONTEXT = 'serializer=fastify-seata-1&compressorType=NONE'

export interface LoggedChanges {
  /** The branch's own lock keys for the parents that its rollback needs: see constraint-locks.ts. */
  readonly needs?: readonly (readonly [table: string, key: string])[] | undefined
  readonly changes: readonly Change[]
}

/** How a record with `needs` begins. */
export const WITH_NEEDS = '{"needs":'

export function encodeChanges(changes: readonly Change[], needs?: LoggedChanges['needs']): Buffer {
  return Buffer.from(JSON.stringify({ needs, changes }))
}

export function decodeChanges(bytes: Buffer): LoggedChanges {
  return JSON.parse(bytes.toString())
}

export function valuesOf(row: Row, columns: readonly string[]): (string | null)[] {
  return columns.map((column) => row[column] ?? null)
}

/** Equal for all versions of a row that have the same primary key. */
export function idOf(table: string, row: Row, keyOf: KeyOf): string {
  return JSON.stringify([table, valuesOf(row, keyOf(table))])
}

/** Compares only the columns of `image`, because the table may have gained columns since the image was taken. */
export function isSameRow(image: Row | null, row: Row | null): boolean {
  if (!image || !row) return image === row
  return Object.entries(image).every(([column, value]) => row[column] === value)
}

/**
 * The first and the last version of each row that has changed, by its id. A version that one change wrote and another
 * one replaced cancels out. So the result does not depend on the order of the changes, which nested triggers do not
 * keep.
 */
export function netOf(changes: readonly NetChange[], keyOf: KeyOf): Map<string, NetChange> {
  const versions = new Map<string, { table: string; row: Row; count: number }>()
  function count(table: string, row: Row | null, step: number): void {
    if (!row) return
    const text = JSON.stringify([table, row])
    const version = versions.get(text)
    if (!version) versions.set(text, { table, row, count: step })
    else if ((version.count += step) === 0) versions.delete(text)
  }
  for (const { table, before, after } of changes) {
    count(table, before, -1)
    count(table, after, 1)
  }
  const net = new Map<string, NetChange>()
  for (const { table, row, count } of versions.values()) {
    const id = idOf(table, row, keyOf)
    net.set(id, { table, before: null, after: null, ...net.get(id), [count < 0 ? 'before' : 'after']: row })
  }
  return net
}
