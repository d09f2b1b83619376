// Version columns in a rollback. Others may have read the undecided version, so it must never come back for another
// state of the row: the rollback writes the next number instead of the old one. The undo logs of the transaction's
// earlier branches get that number too, or their rollbacks would mistake it for another writer's change.
import { AMBIGUOUS_COLUMN } from './common/assigned-versions.ts'
import { type Change, idOf, netOf, type Row } from './common/changes.ts'
import type { Constraints, Table } from './common/engine.ts'

/**
 * A raise of one version column. `rows` has, by the id of each row, the version that the rollback would restore, and
 * the version that it writes instead.
 */
export interface Raise {
  readonly table: Table
  readonly column: string
  readonly rows: ReadonlyMap<string, { readonly old: string; readonly next: string }>
}

/**
 * Finds the versions to raise. A column in a key or a foreign key is data, whatever its name. So is a column that the
 * branch has not counted up by one.
 */
export function raisesOf(
  table: Table,
  changes: readonly Change[],
  names: readonly string[],
  { uniques, foreignKeys }: Constraints,
  areGuessed: boolean
): Raise[] {
  const keys = [...uniques, ...foreignKeys.map(({ child }) => child)].filter((one) => one.table === table.lockName)
  const bound = [...table.key, ...keys.flatMap(({ columns }) => columns)]
  const keyOf = () => table.key
  return table.columns.flatMap(({ name: column, isGenerated }) => {
    if (!names.includes(column) || bound.includes(column) || isGenerated) return []
    const isData = (change: Change) => areGuessed && column === AMBIGUOUS_COLUMN && change.assignsVersion
    const counted = changes.filter(
      (change) => (stepOf(change, column) === 1n && !isData(change)) || change.raised?.includes(column)
    )
    const ids = new Set(counted.map(({ before, after }) => idOf(table.name, (after ?? before)!, keyOf)))
    const rows = new Map<string, { old: string; next: string }>()
    for (const [id, change] of netOf(changes, keyOf)) {
      if (ids.has(id) && stepOf(change, column) > 0n)
        rows.set(id, { old: change.before![column]!, next: String(BigInt(change.after![column]!) + 1n) })
    }
    return rows.size > 0 ? { table, column, rows } : []
  })
}

/**
 * Returns the changes with the new versions in place of the old ones. A change that has no old version stays the same
 * object.
 */
export function withRaised(changes: readonly Change[], raises: readonly Raise[]): Change[] {
  return changes.map((change) => raises.reduce(raise, change))
}

function raise(change: Change, { table, column, rows }: Raise): Change {
  if (change.table !== table.name) return change
  function raised(image: Row | null): Row | null {
    const version = image && rows.get(idOf(table.name, image, () => table.key))
    return version && image[column] === version.old ? { ...image, [column]: version.next } : image
  }
  const [before, after] = [raised(change.before), raised(change.after)]
  if (before === change.before && after === change.after) return change
  return { ...change, before, after, raised: [...new Set([...(change.raised ?? []), column])] }
}

function stepOf({ before, after }: Pick<Change, 'before' | 'after'>, column: string): bigint {
  const [old, next] = [before?.[column], after?.[column]]
  return [old, next].every((text) => /^-?\d+$/.test(text ?? '')) ? BigInt(next!) - BigInt(old!) : 0n
}
