// Undoes the changes of one branch, unless somebody else has written the same values.
import { type Change, idOf, type NetChange, netOf, type Row } from './common/changes.ts'
import { cannotUndo, type Restorer, type Table } from './common/engine.ts'

/** Rejects with SEATA_CANNOT_UNDO if only a person can help. The caller must then roll its local transaction back. */
export async function undo(
  restorer: Restorer,
  changes: readonly Change[],
  sharedColumns: readonly string[]
): Promise<void> {
  const byTable = Map.groupBy(changes, ({ table }) => table)
  const tables = new Map<string, Table>()
  for (const [name, own] of byTable) tables.set(name, await tableOf(restorer, own[0]!))
  const merges = new Map<string, Merge>()
  for (const [name, own] of byTable) merges.set(name, await lockRows(restorer, tables.get(name)!, own, sharedColumns))
  await restorer.restore(
    changes.map((change) => {
      const merge = merges.get(change.table)!
      return { ...change, before: change.before && merge(change.before), after: change.after && merge(change.after) }
    })
  )
}

/** Puts the values that others have written since into an image, so that the undo keeps them. */
type Merge = (image: Row) => Row

async function lockRows(
  restorer: Restorer,
  table: Table,
  changes: readonly Change[],
  sharedColumns: readonly string[]
): Promise<Merge> {
  const name = changes[0]!.table
  const keyOf = () => table.key
  const net = netOf(changes, keyOf)
  const rows = await restorer.lock(
    name,
    Array.from(net.values(), ({ before, after }) => (after ?? before)!)
  )
  const current = new Map(rows.map((row) => [idOf(name, row, keyOf), row]))
  const isComputed = new Set(
    table.columns.flatMap((column) => (column.isGenerated && !table.key.includes(column.name) ? column.name : []))
  )
  const mayDiffer = new Set([
    ...sharedColumns,
    ...isComputed,
    ...table.columns.flatMap((column) => (column.isUpdatedAutomatically ? column.name : []))
  ])
  // If keys have changed, the images with one key may be those of different rows.
  const hasNewKeys = changes.some(
    ({ before, after }) => before && after && idOf(name, before, keyOf) !== idOf(name, after, keyOf)
  )

  const kept = new Map<string, Row>()
  // A row that only `current` has is equal for the database, but has another text: the type of the key may have changed.
  for (const id of new Set([...current.keys(), ...net.keys()])) {
    const later = net.has(id) ? laterValues(net.get(id)!, current.get(id), mayDiffer) : undefined
    if (later && Object.keys(later).length === 0) continue
    if (!later || hasNewKeys) throw cannotUndo(name, `the row ${id} was written outside of global transactions`)
    kept.set(id, later)
  }
  if (kept.size === 0) return (image) => image
  // What the database computes from restored and later values is in no image.
  return (image) =>
    Object.fromEntries(
      Object.entries({ ...image, ...kept.get(idOf(name, image, keyOf)) }).filter(([column]) => !isComputed.has(column))
    )
}

/** Undefined if the row is dirty. That includes an old value that is back: somebody may have spent what the branch had added. */
function laterValues(
  { before, after }: NetChange,
  row: Row | undefined,
  mayDiffer: ReadonlySet<string>
): Row | undefined {
  if (!after || !row) return !after && !row ? {} : undefined
  const columns = Object.keys(after).filter((column) => row[column] !== after[column])
  if (columns.some((column) => before?.[column] !== after[column] && !mayDiffer.has(column))) return undefined
  return Object.fromEntries(columns.map((column) => [column, row[column] ?? null]))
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
