// Chooses the code for a pool's kind of database.

import { invalidOption } from '../common/errors.ts'
import type { Pools } from '../databases/databases.ts'
import { mysqlPoolOf } from '../databases/mysql.ts'
import type { Pool } from '../databases/mysql-driver.ts'
import { plainPoolOf } from '../databases/plain-pool.ts'
import { isPgPool } from '../databases/postgres.ts'
import type { MigrationOptions } from './common/engine.ts'
import { MysqlEngine } from './mysql/engine.ts'
import { mysqlMigration, mysqlRemoval } from './mysql/migration.ts'
import { PostgresEngine } from './postgres/engine.ts'
import { postgresMigration, postgresRemoval } from './postgres/migration.ts'

export function driverOf(given: unknown) {
  const pool = plainPoolOf(given)
  if (typeof pool === 'object' && pool !== null && isPgPool(pool)) {
    return {
      engine: (pools: Pools) => new PostgresEngine(pools),
      migration: (tables?: readonly string[], options: MigrationOptions = {}) =>
        postgresMigration(pool, tables, options),
      removal: postgresRemoval
    }
  }
  const inner = typeof pool === 'object' && pool !== null && (mysqlPoolOf(pool) as Pool | undefined)
  if (inner) {
    return {
      engine: (pools: Pools) => new MysqlEngine(pools),
      migration: (tables?: readonly string[], options: MigrationOptions = {}) => mysqlMigration(inner, tables, options),
      removal: () => mysqlRemoval(inner)
    }
  }
  throw invalidOption('the pool', 'one of pg or mysql2')
}
