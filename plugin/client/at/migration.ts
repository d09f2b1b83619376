// The SQL that prepares a database for automatic rollback, for the migration tool of the user.

import { invalidOption } from '../common/errors.ts'
import { checkKeys } from '../common/options.ts'
import type { DatabasePool } from '../databases/database.ts'
import { Databases } from '../databases/databases.ts'
import type { Installation, MigrationOptions, Table } from './common/engine.ts'
import { UndoLog } from './common/undo-log.ts'
import { driverOf } from './engines.ts'

/**
 * The statements that create `undo_log` and the triggers. They may be applied again, also under load. This only reads
 * the database.
 * @param tables default: all that can be undone
 */
export async function atSql(
  pool: DatabasePool,
  tables?: readonly string[],
  options: MigrationOptions = {}
): Promise<string[]> {
  checkKeys('the options of atSql', options, ['adaptTriggers', 'changedOnly'])
  if (tables !== undefined && !(Array.isArray(tables) && tables.every((table) => typeof table === 'string')))
    throw invalidOption('tables', 'an array of names')
  return driverOf(pool).migration(tables && [...tables], { ...options })
}

/**
 * The statements that remove all that `atSql` has created, except `undo_log`. Apply them only when no global
 * transaction is open.
 */
export async function atRemovalSql(pool: DatabasePool): Promise<string[]> {
  return driverOf(pool).removal()
}

export interface Findings extends Pick<Installation, 'warnings'> {
  /** Each table, and why the user of the pool cannot write it in global transactions. */
  readonly tables: readonly Pick<Table, 'name' | 'problem'>[]
  /** The names of the tables that have our triggers. */
  readonly withTriggers: readonly string[]
}

/** Rejects with SEATA_AT_UNAVAILABLE if no table can be written. */
export async function checkDatabase(pool: DatabasePool): Promise<Findings> {
  const databases = new Databases()
  const engine = driverOf(pool).engine(databases.of(pool))
  const database = engine.pools.own
  try {
    const { tables, otherTables, undoLog, warnings } = await engine.inspect()
    await database.transaction((session) => new UndoLog(undoLog, database.dialect).checkPrivileges(session))
    const withTriggers = tables.map(({ name }) => name)
    return { tables: [...tables, ...otherTables].sort((a, b) => (a.name < b.name ? -1 : 1)), withTriggers, warnings }
  } finally {
    await databases.close()
  }
}
