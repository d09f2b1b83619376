// The SQL that locks and restores rows in PostgreSQL. Values travel as texts in JSON arrays, and are cast to the types
// of their columns.
import { idOf, type KeyOf, type NetChange, netOf, valuesOf } from '../common/changes.ts'
import type { PgColumn, PgTable } from './images.ts'

export function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

/** The value at this place of an array from `valuesIn`. */
export function valueAt(place: number, type: string): string {
  return `(given.list ->> ${place})::${type}`
}

export function valuesIn(parameter: number): string {
  return `jsonb_array_elements($${parameter}) AS given (list)`
}

/** ONLY leaves out tables that inherit from this one, because they have their own images. */
function target({ name, isPartitioned }: PgTable): string {
  return `${isPartitioned ? '' : 'ONLY '}${name} AS target`
}

function hasKey({ key, columns }: PgTable): string {
  const typeOf = (column: string) => columns.find(({ name }) => name === column)!.type
  return key.map((column, i) => `target.${quoted(column)} = ${valueAt(i, typeOf(column))}`).join(' AND ')
}

export function lockStatement(table: PgTable): string {
  return `SELECT seata.text_of(ROW(target.*)) FROM ${target(table)}, ${valuesIn(1)} WHERE ${hasKey(table)} FOR UPDATE OF target`
}

/** One statement that undoes the net effect of the changes; null if they have none. */
export function undoStatement(changes: readonly NetChange[], tables: ReadonlyMap<string, PgTable>) {
  const deletes: string[] = []
  const updates: string[] = []
  const inserts: string[] = []
  const values: string[] = []
  const given = (lists: unknown[]) => valuesIn(values.push(JSON.stringify(lists)))

  for (const [name, net] of Map.groupBy(rowsOf(changes, tables), ({ table }) => table)) {
    const table = tables.get(name)!
    const image = (net[0]!.before ?? net[0]!.after)!
    const written = table.columns.filter(({ name, generated }) => generated === '' && Object.hasOwn(image, name))
    const assigned = written.filter(({ identity }) => identity !== 'a')
    // An UPDATE cannot set a column that is GENERATED ALWAYS AS IDENTITY.
    const isUpdate = ({ before, after }: NetChange) =>
      before && after && written.every(({ name, identity }) => identity !== 'a' || before[name] === after[name])

    // The last change first: rows that have shifted their unique values then usually go back in one statement.
    const updated = net
      .filter(isUpdate)
      .reverse()
      .map(({ before, after }) => [...valuesOf(after!, table.key), ...valuesOf(before!, namesOf(assigned))])
    const others = net.filter((change) => !isUpdate(change))
    const deleted = others.flatMap(({ after }) => (after ? [valuesOf(after, table.key)] : []))
    const inserted = others.flatMap(({ before }) => (before ? [valuesOf(before, namesOf(written))] : []))

    if (deleted.length > 0) deletes.push(`DELETE FROM ${target(table)} USING ${given(deleted)} WHERE ${hasKey(table)}`)
    if (updated.length > 0) {
      const set = assigned.map(({ name, type }, i) => `${quoted(name)} = ${valueAt(table.key.length + i, type)}`)
      updates.push(`UPDATE ${target(table)} SET ${set.join(', ')} FROM ${given(updated)} WHERE ${hasKey(table)}`)
    }
    if (inserted.length > 0) {
      const list = written.map(({ type }, i) => valueAt(i, type)).join(', ')
      const columns = namesOf(written).map(quoted).join(', ')
      inserts.push(
        `INSERT INTO ${table.name} (${columns}) OVERRIDING SYSTEM VALUE SELECT ${list} FROM ${given(inserted)}`
      )
    }
  }
  // The steps run in the order in which the final SELECT counts them. This order frees unique values before they are
  // needed.
  const steps = [...deletes, ...updates, ...inserts]
  if (steps.length === 0) return null
  const named = steps.map((step, i) => `step${i} AS (${step} RETURNING 1)`).join(', ')
  return { text: `WITH ${named} SELECT ${steps.map((_, i) => `(SELECT count(*) FROM step${i})`).join(' + ')}`, values }
}

function namesOf(columns: readonly PgColumn[]): string[] {
  return columns.map(({ name }) => name)
}

/**
 * A row whose key has changed stays one row. Deleting it and inserting the old one would cascade to rows that refer to
 * another of its columns.
 */
export function rowsOf(changes: readonly NetChange[], tables: ReadonlyMap<string, PgTable>): NetChange[] {
  const keyOf: KeyOf = (table) => tables.get(table)!.key
  const net = netOf(changes, keyOf)
  for (const { table, before, after } of changes) {
    if (!before || !after) continue
    const [oldId, newId] = [idOf(table, before, keyOf), idOf(table, after, keyOf)]
    const [removed, added] = [net.get(oldId), net.get(newId)]
    if (removed?.after !== null || added?.before !== null) continue
    net.delete(oldId)
    net.set(newId, { table, before: removed.before, after: added.after })
  }
  return [...net.values()]
}
