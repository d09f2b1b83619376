// Chooses the code for a pool's kind of database.

import { invalidOption } from '../common/errors.ts'
import { plainPoolOf } from '../databases/plain-pool.ts'
import { isPgPool } from '../databases/postgres.ts'
import { PostgresEngine, postgresMigration, postgresRemoval } from './postgres/engine.ts'

export function driverOf(given: unknown) {
  const pool = plainPoolOf(given)
  if (typeof pool === 'object' && pool !== null && isPgPool(pool)) {
    return {
      engine: () => new PostgresEngine(pool),
      migration: (tables?: readonly string[]) => postgresMigration(pool, tables),
      removal: postgresRemoval
    }
  }
  throw invalidOption('the pool', 'one of pg or mysql2')
}
