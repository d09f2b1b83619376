// Undoes the changes of one branch, unless somebody else has written its rows.
import { type Change, idOf, isSameRow, type KeyOf, type NetChange, netOf, type Row } from './common/changes.ts'
import { cannotUndo, type Restorer, type Table } from './common/engine.ts'

/** Rejects with SEATA_CANNOT_UNDO if only a person can help. The caller must then roll its local transaction back. */
export async function undo(restorer: Restorer, changes: readonly Change[]): Promise<void> {
  const tables = new Map<string, Table>()
  for (const change of changes) if (!tables.has(change.table)) tables.set(change.table, await tableOf(restorer, change))
  const keyOf: KeyOf = (table) => tables.get(table)!.key

  for (const [table, net] of Map.groupBy(netOf(changes, keyOf), ([, { table }]) => table)) {
    const rows = await restorer.lock(
      table,
      net.map(([, { before, after }]) => (after ?? before)!)
    )
    const current = new Map(rows.map((row) => [idOf(table, row, keyOf), row]))
    const [changed] = net.find(([id, change]) => !isAsLeft(tables.get(table)!, change, current.get(id) ?? null)) ?? []
    // Its key is equal for the database, but has another text: the type of the key may have changed. It must not pass for deleted.
    const ids = new Set(net.map(([id]) => id))
    const dirty = [...current.keys()].find((id) => !ids.has(id)) ?? changed
    if (dirty) throw cannotUndo(table, `the row ${dirty} was written outside of global transactions`)
  }
  await restorer.restore(changes)
}

/** A row that has its old value again is dirty too: somebody may have spent what the branch had added. */
function isAsLeft({ columns }: Table, { before, after }: NetChange, row: Row | null): boolean {
  if (isSameRow(after, row)) return true
  // MariaDB shows a trigger new values of generated columns, but does not store them if nothing else has changed.
  return (
    isSameRow(before, row) && columns.every(({ name, isGenerated }) => isGenerated || before?.[name] === after?.[name])
  )
}

/** The schema may have changed since phase one. */
async function tableOf(restorer: Restorer, { table: name, before, after }: Change): Promise<Table> {
  const table = await restorer.describe(name)
  if (!table) throw cannotUndo(name, 'it no longer exists')
  if (table.problem) throw cannotUndo(name, table.problem)
  const imaged = Object.keys((before ?? after)!)
  const gone = imaged.find((column) => !table.columns.some(({ name }) => name === column))
  if (gone !== undefined) throw cannotUndo(name, `its column ${gone} no longer exists`)
  if (!table.key.every((column) => imaged.includes(column))) throw cannotUndo(name, 'its primary key has changed')
  return table
}
