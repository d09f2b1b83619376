// Checks that a database is fit for XA, for the client's start and for `migrate`.
import { SeataError } from '../common/errors.ts'
import type { Database } from '../databases/database.ts'
import { type Engine, unavailable } from './engine.ts'
import { MysqlEngine } from './mysql.ts'
import { PostgresEngine } from './postgres.ts'

export function engineOf({ dialect }: Database): Engine {
  return dialect === 'mysql' ? new MysqlEngine() : new PostgresEngine()
}

/** Resolves with warnings, or rejects with SEATA_XA_UNAVAILABLE. */
export function checkXa(database: Database, engine: Engine = engineOf(database)): Promise<string[]> {
  return database
    .briefly((session) => engine.check(session))
    .catch((cause) => {
      if (cause instanceof SeataError) throw cause
      throw unavailable(`the database cannot be inspected: ${cause.message || cause.code}`, cause)
    })
}
