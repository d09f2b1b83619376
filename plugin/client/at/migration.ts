// The SQL that prepares a database for automatic rollback, for the migration tool of the user.

import { invalidOption } from '../common/errors.ts'
import type { DatabasePool } from '../databases/database.ts'
import { driverOf } from './engines.ts'

/**
 * The statements that create `undo_log` and the triggers. They may be applied again, also under load. This only reads the database.
 * @param tables default: all that can be undone
 */
export async function atSql(pool: DatabasePool, tables?: readonly string[]): Promise<string[]> {
  if (tables !== undefined && !(Array.isArray(tables) && tables.every((table) => typeof table === 'string')))
    throw invalidOption('tables', 'an array of names')
  return driverOf(pool).migration(tables)
}

/** The statements that remove all of that, except `undo_log`. Apply them only when no global transaction is open. */
export async function atRemovalSql(pool: DatabasePool): Promise<string[]> {
  return driverOf(pool).removal()
}
