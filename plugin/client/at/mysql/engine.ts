// Automatic rollback for MySQL and MariaDB, with the driver `mysql2`.

import { SeataError } from '../../common/errors.ts'
import type { Session } from '../../databases/database.ts'
import type { Pools } from '../../databases/databases.ts'
import { query, queryableOf } from '../../databases/mysql-driver.ts'
import { OWN_TABLES } from '../../databases/own-tables.ts'
import { type Engine, type Installation, type Limits, notInstalled, type Restorer } from '../common/engine.ts'
import { type CapturedConnection, MysqlCapture } from './capture.ts'
import { problemOfDeletes } from './cascades.ts'
import { type Catalog, constraintsOf } from './catalog.ts'

import { END_UNDO, MysqlRestorer } from './restorer.ts'
import { CatalogWatch } from './watch.ts'

/** The warning names the tables, because `at-sql` without names leaves out tables that cannot be undone. */
function warningsOf({ tables, unsafeTriggers }: Catalog): string[] {
  const unsafe = [...tables.values()].filter(({ triggers }) => triggers.some((name) => unsafeTriggers.has(name)))
  if (unsafe.length === 0) return []
  return [
    `on MySQL without a binary log, the triggers of 0.3 can make plain writes fail or skip your triggers: apply the SQL from at-sql again for ${unsafe.map(({ name }) => name).join(', ')}, and then reopen all connections to the database`
  ]
}

export class MysqlEngine implements Engine {
  readonly pools: Pools
  /** The sessions whose settings a rollback has changed. */
  readonly #restoring = new WeakSet<Session>()
  readonly #watch: CatalogWatch

  constructor(pools: Pools) {
    this.pools = pools
    this.#watch = new CatalogWatch(pools)
  }

  capture(connection: object, limits: Limits): MysqlCapture {
    return new MysqlCapture(connection as CapturedConnection, this.#watch, limits)
  }

  async inspect(): Promise<Installation> {
    const catalog = await this.#watch.inspect()
    const { id, tables } = catalog
    const { defect } = tables.get('`undo_log`')!
    if (defect!.includes('InnoDB')) throw notInstalled(`undo_log must be dropped, because ${defect}`, SeataError)
    const own = [...tables.values()]
      .filter(({ lockName }) => !OWN_TABLES.includes(lockName))
      .map((table) => ({
        ...table,
        problem: table.problem ?? this.#watch.denied.get(table.name) ?? problemOfDeletes(catalog, table)
      }))
    return {
      id,
      undoLog: 'undo_log',
      warnings: warningsOf(catalog),
      tables: own.filter(({ triggers }) => triggers.length > 0),
      otherTables: own.filter(({ triggers }) => triggers.length === 0),
      constraints: constraintsOf(catalog)
    }
  }

  /** READ COMMITTED locks no gaps, in which rollbacks that insert rows would wait for each other. */
  transaction<T>(work: (session: Session) => Promise<T>, database = this.pools.own): Promise<T> {
    return database.withConnection(async (connection) => {
      const send = (sql: string) => query(queryableOf(connection), sql)
      try {
        await send('SET TRANSACTION ISOLATION LEVEL READ COMMITTED')
        await send('START TRANSACTION')
        const result = await work(connection)
        await send('COMMIT')
        return result
      } catch (error) {
        await send('ROLLBACK').catch(connection.destroy)
        throw error
      } finally {
        // A handler of the application may get this connection next.
        if (this.#restoring.has(connection)) await send(END_UNDO).catch(connection.destroy)
      }
    })
  }

  restorer(session: Session): Promise<Restorer> {
    this.#restoring.add(session)
    return MysqlRestorer.open(queryableOf(session), this.#watch)
  }
}
