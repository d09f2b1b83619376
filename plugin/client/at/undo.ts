// Undoes the changes of one branch, unless somebody else has written the same values.

import { type Change, idOf, type NetChange, netOf, type Row } from './common/changes.ts'
import { type Constraints, cannotUndo, type Restorer, type Table } from './common/engine.ts'
import { type Raise, raisesOf, type VersionSettings, withRaised } from './versions.ts'

export interface UndoOptions extends VersionSettings {
  readonly constraints: Constraints
  /**
   * Tells the earlier branches of the transaction which versions they will find. Resolves with false if that is not
   * possible.
   */
  passOn(raises: readonly Raise[]): Promise<boolean>
}

/** The values that others have written since, by the ids of their rows. The undo keeps them. */
type Kept = Map<string, Row>

/** Rejects with SEATA_CANNOT_UNDO if only a person can help. The caller must then roll its local transaction back. */
export async function undo(restorer: Restorer, changes: readonly Change[], options: UndoOptions): Promise<Kept> {
  const { sharedColumns, constraints, passOn } = options
  const byTable = Map.groupBy(changes, ({ table }) => table)
  const tables = new Map<string, Table>()
  for (const [name, own] of byTable) tables.set(name, await tableOf(restorer, own[0]!))
  const kept: Kept = new Map()
  const raises: Raise[] = []
  const altered = new Set<string>()
  for (const [name, own] of byTable) {
    const later = await lockRows(restorer, tables.get(name)!, own, sharedColumns)
    const raised = raisesOf(tables.get(name)!, own, options, constraints)
    for (const [id, values] of later) kept.set(id, values)
    raises.push(...raised)
    if (later.size + raised.length > 0) altered.add(name)
  }
  function merged(name: string, image: Row | null): Row | null {
    if (!image || !altered.has(name)) return image
    const table = tables.get(name)!
    // Generated columns are left out: their values for a mix of restored and later values are in no image.
    const computed = computedColumns(table)
    const values = Object.entries({ ...image, ...kept.get(idOf(name, image, () => table.key)) })
    return Object.fromEntries(values.filter(([column]) => !computed.includes(column)))
  }
  const wanted = raises.length > 0 && (await passOn(raises)) ? withRaised(changes, raises) : changes
  await restorer.restore(
    wanted.map((one) => ({ ...one, before: merged(one.table, one.before), after: merged(one.table, one.after) }))
  )
  return kept
}

function computedColumns({ columns, key }: Table): string[] {
  return columns.flatMap(({ name, isGenerated }) => (isGenerated && !key.includes(name) ? name : []))
}

async function lockRows(
  restorer: Restorer,
  table: Table,
  changes: readonly Change[],
  sharedColumns: readonly string[]
): Promise<Kept> {
  const name = changes[0]!.table
  const keyOf = () => table.key
  const net = netOf(changes, keyOf)
  const rows = await restorer.lock(
    name,
    Array.from(net.values(), ({ before, after }) => (after ?? before)!)
  )
  const current = new Map(rows.map((row) => [idOf(name, row, keyOf), row]))
  const mayDiffer = new Set([
    ...sharedColumns,
    ...computedColumns(table),
    ...table.columns.flatMap((column) => (column.isUpdatedAutomatically ? column.name : []))
  ])
  // If keys have changed, the images with one key may be those of different rows.
  const hasNewKeys = changes.some(
    ({ before, after }) => before && after && idOf(name, before, keyOf) !== idOf(name, after, keyOf)
  )

  const kept = new Map<string, Row>()
  // A row that only `current` has is equal for the database, but has another text: the type of the key may have
  // changed.
  for (const id of new Set([...current.keys(), ...net.keys()])) {
    const later = net.has(id) ? laterValues(net.get(id)!, current.get(id), mayDiffer) : undefined
    if (later && Object.keys(later).length === 0) continue
    if (!later || hasNewKeys) throw cannotUndo(name, `the row ${id} was written outside of global transactions`)
    kept.set(id, later)
  }
  if (kept.size === 0) return kept
  // Triggers do not fire in a rollback, so none would see the mix of restored and later values.
  const used = (await restorer.triggerColumns(name, mayDiffer)).filter((column) => !mayDiffer.has(column))
  for (const [id, later] of kept) {
    const { before, after } = net.get(id)!
    const ours = used.find((column) => before?.[column] !== after?.[column])
    const theirs = used.find((column) => Object.hasOwn(later, column))
    if (ours && theirs)
      throw cannotUndo(
        name,
        `${theirs} of the row ${id} was written outside of global transactions, and a trigger uses it together with ${ours}`
      )
  }
  return kept
}

/**
 * The values that other writers have put into the row since the branch. Undefined if they conflict with the undo. That
 * includes a column that is back at its old value: another writer may have spent what the branch had added.
 */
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
