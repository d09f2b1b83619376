// Undoes the changes of one branch, unless somebody else has written its rows.
import { type Change, idOf, isSameRow, type KeyOf, netOf } from './common/changes.ts'
import { cannotUndo, type Restorer, type Table } from './common/engine.ts'

/** Rejects with SEATA_CANNOT_UNDO if only a person can help. The caller must then roll its local transaction back. */
export async function undo(restorer: Restorer, changes: readonly Change[]): Promise<void> {
  const tables = new Map<string, Table>()
  for (const change of changes) if (!tables.has(change.table)) tables.set(change.table, await tableOf(restorer, change))
  const keyOf: KeyOf = (table) => tables.get(table)!.key

  const restoredAlready = new Set<string>()
  for (const [table, net] of Map.groupBy(netOf(changes, keyOf), ([, { table }]) => table)) {
    const rows = await restorer.lock(
      table,
      net.map(([, { before, after }]) => (after ?? before)!)
    )
    const current = new Map(rows.map((row) => [idOf(table, row, keyOf), row]))
    // Its key is equal for the database, but has another text: the type of the key may have changed. It must not pass for deleted.
    const ids = new Set(net.map(([id]) => id))
    const respelled = [...current.keys()].find((id) => !ids.has(id))
    if (respelled) throw cannotUndo(table, `the row ${respelled} was written outside of global transactions`)
    for (const [id, { before, after }] of net) {
      const row = current.get(id) ?? null
      if (isSameRow(after, row)) continue
      if (!isSameRow(before, row)) throw cannotUndo(table, `the row ${id} was written outside of global transactions`)
      restoredAlready.add(id)
    }
    if (net.some(([id, { before }]) => !before && restoredAlready.has(id))) await checkDeleted(restorer, table, changes)
  }

  const open = (table: string, row: Change['before']) =>
    row && !restoredAlready.has(idOf(table, row, keyOf)) ? row : null
  const left = changes
    .map((change) => ({
      ...change,
      before: open(change.table, change.before),
      after: open(change.table, change.after)
    }))
    .filter(({ before, after }) => before || after)
  if (left.length > 0) await restorer.restore(left)
}

/** An inserted row may be missing because its partition was detached, or its table was replaced. It then still exists. */
async function checkDeleted(restorer: Restorer, table: string, changes: readonly Change[]): Promise<void> {
  for (const relation of new Set(changes.map((change) => change.table === table && change.relation))) {
    if (relation && (await restorer.includes?.(table, relation)) === false)
      throw cannotUndo(table, 'an inserted row is in a table or partition that no longer belongs to it')
  }
}

/** The schema may have changed since phase one. An added column does no harm. */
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
