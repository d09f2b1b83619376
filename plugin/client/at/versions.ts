// Version columns in a rollback. Others may have read the undecided version, so it must never come back for another
// state of the row: the rollback writes the next number instead of the old one. The undo logs of the transaction's
// earlier branches get that number too, or their rollbacks would mistake it for another writer's change.
import { invalidOption, type SeataError } from '../common/errors.ts'
import { type Change, idOf, netOf, type Row } from './common/changes.ts'
import type { Captured, Constraints, Installation, Table } from './common/engine.ts'
import type { AtSettings } from './definitions.ts'

export type VersionSettings = Pick<AtSettings, 'versionColumns' | 'hasStatedVersions' | 'sharedColumns'>

/** Unlike the other usual names of counters, this one may be data, such as the revision that a document is at. */
const AMBIGUOUS = 'version'
/** The most tables that an error names. */
const MAX_NAMED = 20

/**
 * A raise of one version column. `rows` has, by the id of each row, the version that the rollback would restore, and
 * the version that it writes instead.
 */
export interface Raise {
  readonly table: Table
  readonly column: string
  readonly rows: ReadonlyMap<string, { readonly old: string; readonly next: string }>
}

const groupKeys = ({ uniques, foreignKeys }: Constraints) =>
  Map.groupBy([...uniques, ...foreignKeys.map(({ child }) => child)], ({ table }) => table)
const keysByTable = new WeakMap<Constraints, ReturnType<typeof groupKeys>>()

/** The columns that the settings name as counters. A column in a key or a foreign key is data, whatever its name. */
function countersOf(table: Table, settings: VersionSettings, constraints: Constraints): Table['columns'] {
  const { versionColumns, sharedColumns } = settings
  const named = table.columns.filter(
    ({ name }) => versionColumns.includes(name) || versionColumns.includes(`${table.lockName}.${name}`)
  )
  if (named.length === 0) return named
  const keys = keysByTable.getOrInsertComputed(constraints, groupKeys).get(table.lockName) ?? []
  const others = [...table.key, ...keys.flatMap(({ columns }) => columns), ...sharedColumns]
  return named.filter(({ name, isGenerated }) => !others.includes(name) && !isGenerated)
}

/** Throws if a table has a number `version`, and the settings do not say what it is, or name an unknown table. */
export function checkVersionColumns(installation: Installation, settings: VersionSettings): void {
  if (settings.hasStatedVersions) return checkNamedTables(installation.tables, settings)
  const unclear = installation.tables.filter((table) =>
    countersOf(table, settings, installation.constraints).some(({ name, isNumber }) => name === AMBIGUOUS && isNumber)
  )
  if (unclear.length > 0) throw unstated(unclear, installation, settings)
}

/** A misspelled table would turn its counter into data without a word. */
function checkNamedTables(tables: readonly Table[], { versionColumns }: VersionSettings): void {
  const named = versionColumns.filter((one) => one.includes('.'))
  const isKnown = (one: string): boolean =>
    tables.some(({ lockName, columns }) => columns.some(({ name }) => one === name || one === `${lockName}.${name}`))
  const unknown = named.find((one) => !isKnown(one))
  if (unknown === undefined) return
  const column = unknown.split('.').at(-1)
  const choices = tables.filter(({ columns }) => columns.some(({ name }) => name === column)).slice(0, MAX_NAMED)
  const examples = choices.map(({ lockName }) => `'${lockName}.${column}'`).join(', ')
  throw invalidOption(
    'versionColumns',
    `columns of tables with the client's triggers${examples && `, such as ${examples}`}, and '${unknown}' is none`
  )
}

/**
 * Returns the changes for the undo log, in which a `version` that is data is marked. Throws if their rollback depends
 * on what `version` is, and the settings do not say it. That covers the columns that have come since the start.
 */
export function markVersions(
  { changes, tables }: Captured,
  installation: Installation,
  settings: VersionSettings
): Change[] {
  const isNew = (table: Table): boolean => !installation.tables.some(({ name }) => name === table.name)
  function isVersionData(tableName: string): boolean {
    const table = tables.find(({ name }) => name === tableName)!
    if (!countersOf(table, settings, installation.constraints).some(({ name }) => name === AMBIGUOUS)) {
      checkNamedTables([...installation.tables, ...tables.filter(isNew)], settings)
      return true
    }
    if (!settings.hasStatedVersions) throw unstated([table], installation, settings)
    return false
  }
  const byTable = new Map<string, boolean>()
  return changes.map((change) =>
    stepOf(change, AMBIGUOUS) === 1n && byTable.getOrInsertComputed(change.table, isVersionData)
      ? { ...change, assignsVersion: true }
      : change
  )
}

/** The option replaces its default, so the error's lists keep the other counters that the database has. */
function unstated(
  unclear: readonly Table[],
  { tables, constraints }: Installation,
  settings: VersionSettings
): SeataError {
  const counters = tables.flatMap((table) => countersOf(table, settings, constraints).map(({ name }) => name))
  const others = [...new Set(counters)].filter((name) => name !== AMBIGUOUS)
  const listOf = (names: readonly string[]): string => `[${names.map((name) => `'${name}'`).join(', ')}]`
  const names = unclear.slice(0, MAX_NAMED).map(({ lockName }) => lockName)
  return invalidOption(
    'versionColumns',
    `stated in the options of at, because the column ${AMBIGUOUS} of ${names.join(', ')} may be a counter or data: use ${listOf([AMBIGUOUS, ...others])} if it is a counter for optimistic locking, which a rollback raises, or ${listOf(others)} if a rollback must restore it. '${names[0]}.${AMBIGUOUS}' names it in one table only`
  )
}

/** Finds the versions to raise. A column that the branch has not counted up by one is restored. */
export function raisesOf(
  table: Table,
  changes: readonly Change[],
  settings: VersionSettings,
  constraints: Constraints
): Raise[] {
  const keyOf = () => table.key
  return countersOf(table, settings, constraints).flatMap(({ name: column }) => {
    const isData = (change: Change) => !settings.hasStatedVersions && column === AMBIGUOUS && change.assignsVersion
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
