// Implements `seata.at`: declares a resource for each pool, and maintains it in the background.

import type { Logger } from '../../../tc-core/base/logger.ts'
import { withoutLogin } from '../../../tc-core/base/secrets.ts'
import { untraced } from '../../../tc-core/base/untraced.ts'
import { invalidOption } from '../common/errors.ts'
import type { Resources } from '../connection/resource.ts'
import type { Databases } from '../databases/databases.ts'
import { jdbcUrlOf } from '../databases/jdbc-url.ts'
import { plainPoolOf } from '../databases/plain-pool.ts'
import type { Transactions } from '../transactions/transaction.ts'
import { checkDriver, type Wrappers } from '../wrapping/wrappers.ts'
import { atMode } from './common/connection.ts'
import { type AtApi, readAtOptions } from './definitions.ts'
import { driverOf } from './engines.ts'
import { Identity, ONE_POOL } from './identity.ts'
import { type AtParts, PhaseOne } from './phase-one.ts'
import { PhaseTwo } from './phase-two.ts'
import { Schema } from './schema.ts'
import { checkVersionColumns } from './versions.ts'

export const MAINTENANCE_INTERVAL_MS = 60_000

interface Wrapped extends AtParts {
  readonly phaseOne: PhaseOne
  readonly phaseTwo: PhaseTwo
}

export class AtPools {
  readonly #transactions: Transactions
  readonly #resources: Resources
  readonly #log: Logger
  readonly #databases: Databases
  readonly #wrappers: Wrappers
  readonly #wrapped = new Map<object, Wrapped>()
  #timer: NodeJS.Timeout | undefined
  #maintaining: Promise<void> | undefined
  #isClosed = false

  constructor(transactions: Transactions, resources: Resources, databases: Databases, wrappers: Wrappers, log: Logger) {
    this.#databases = databases
    this.#transactions = transactions
    this.#resources = resources
    this.#log = log
    this.#wrappers = wrappers
  }

  readonly api: AtApi = {
    at: (given, options) => {
      const settings = readAtOptions(options)
      const pool = plainPoolOf(given)
      const engine = driverOf(pool).engine(this.#databases.of(pool))
      checkDriver(pool)
      const schema = new Schema(engine, this.#log)
      const resourceId = settings.resourceId ?? jdbcUrlOf(pool)
      if (this.#wrapped.values().some((other) => other.resourceId === resourceId))
        throw invalidOption(`the resource ${withoutLogin(resourceId)}`, `declared only once. ${ONE_POOL}`)
      const parts = {
        resourceId,
        settings,
        schema,
        identity: new Identity(schema, resourceId, settings.sharedWithJava),
        transactions: this.#transactions,
        resources: this.#resources,
        locals: this.#databases.locals,
        poolSize: engine.pools.app.size,
        log: this.#log
      }
      const [phaseOne, phaseTwo] = [new PhaseOne(parts), new PhaseTwo(parts, engine, this.#log)]
      this.#resources.declare(phaseTwo)
      const mode = atMode(phaseOne, schema.dialect, (connection) => engine.capture(connection, settings))
      const wrapper = this.#wrappers.wrap(pool, mode, 'at')
      this.#wrapped.set(wrapper, { ...parts, phaseOne, phaseTwo })
      this.#timer ??= this.#transactions.outside(() =>
        setInterval(() => this.maintain(), MAINTENANCE_INTERVAL_MS).unref()
      )
      return wrapper
    },

    waitForRows: async (pool, table, keys) => {
      const wrapped = this.#wrapped.get(pool)
      if (!wrapped) throw invalidOption('the pool of waitForRows', 'a result of at')
      return wrapped.phaseOne.waitForRows(table, keys)
    },

    respectLocks: (work) => this.#transactions.checkingLocks(work)
  }

  /** Checks the migrations and options of all pools so far. */
  async ready(): Promise<void> {
    for (const { schema, settings, identity } of this.#wrapped.values()) {
      checkVersionColumns(await schema.check(), settings)
      await identity.check()
    }
  }

  /** Looks for changes of the schemas, and deletes old undo logs. */
  maintain(): Promise<void> {
    return (this.#maintaining ??= untraced(() => this.#maintain()).finally(() => (this.#maintaining = undefined)))
  }

  async #maintain(): Promise<void> {
    for (const { schema, identity, phaseTwo } of this.#wrapped.values()) {
      try {
        await schema.refresh()
        await identity.refresh()
        await phaseTwo.deleteOld(() => this.#isClosed)
      } catch (error) {
        if (!this.#isClosed) this.#log.warn({ err: error }, 'the check of a database with automatic rollback failed')
      }
    }
  }

  /** Call it when no more phase two can come. The pools of the user stay open. */
  async close(): Promise<void> {
    this.#isClosed = true
    clearInterval(this.#timer)
    await this.#maintaining
  }
}
