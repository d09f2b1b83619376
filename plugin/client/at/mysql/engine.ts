// Automatic rollback for MySQL and MariaDB, with the driver `mysql2`.
import { formatAddress } from '../../../../tc-core/base/address.ts'
import type { Database, Session } from '../../databases/database.ts'
import { duplicatePool, MysqlDatabase } from '../../databases/mysql.ts'
import type { Branches } from '../common/connection.ts'
import { type Engine, type Installation, type Limits, notInstalled, type Restorer } from '../common/engine.ts'
import { MysqlCapture } from './capture.ts'
import { problemOfDeletes } from './cascades.ts'
import { type Catalog, constraintsOf } from './catalog.ts'
import type { Pool, Queryable } from './driver.ts'
import { OWN_TABLES } from './objects.ts'
import { poolMembers } from './pool.ts'
import { MysqlRestorer } from './restorer.ts'
import { CatalogWatch } from './watch.ts'

/** READ COMMITTED locks no gaps, in which rollbacks that insert rows would wait for each other. */
const OWN_SESSION = ['SET autocommit = 1', 'SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED']

/** It names the tables, because `at-sql` without names leaves out those that cannot be undone. */
function warningsOf({ tables, unsafeTriggers }: Catalog): string[] {
  const unsafe = [...tables.values()].filter(({ triggers }) => triggers.some((name) => unsafeTriggers.has(name)))
  if (unsafe.length === 0) return []
  return [
    `on MySQL without a binary log, the triggers of 0.3 can make plain writes fail or skip your triggers: apply the SQL from at-sql again for ${unsafe.map(({ name }) => name).join(', ')}, and then reopen all connections to the database`
  ]
}

export class MysqlEngine implements Engine {
  readonly resourceId: string
  readonly database: Database
  readonly #given: object
  readonly #pool: Pool
  readonly #watch: CatalogWatch

  /** @param given `pool`, or its form with promises */
  constructor(given: object, pool: Pool) {
    this.#given = given
    this.#pool = pool
    const [forPhaseTwo, forWatch] = [ownPool(pool), ownPool(pool)]
    const database = new MysqlDatabase(forPhaseTwo as never)
    this.database = {
      dialect: 'mysql',
      transaction: (work) => database.transaction(work),
      duplicate: () => database.duplicate(),
      close: async () => void (await Promise.all([database.close(), forWatch.promise().end()]))
    }
    this.#watch = new CatalogWatch(forWatch)
    const { host, port, database: name = '' } = pool.config.connectionConfig
    this.resourceId = `jdbc:mysql://${formatAddress({ host, port })}/${name}`
  }

  membersOfPool(branches: Branches, limits: Limits): Record<string, unknown> {
    return poolMembers(this.#given, this.#pool, branches, (one) => new MysqlCapture(one, this.#watch, limits))
  }

  async inspect(): Promise<Installation> {
    const catalog = await this.#watch.inspect()
    const { id, tables } = catalog
    const { defect } = tables.get('`undo_log`')!
    if (defect!.includes('InnoDB')) throw notInstalled(`undo_log must be dropped, because ${defect}`)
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

  restorer(session: Session): Promise<Restorer> {
    return MysqlRestorer.open((session.client as { connection: Queryable }).connection, this.#watch)
  }
}

function ownPool(pool: Pool): Pool {
  return (duplicatePool(pool as never) as Pool).on('connection', (connection) => {
    for (const sql of OWN_SESSION) connection.query(sql, (error: unknown) => error && connection.destroy())
  })
}
