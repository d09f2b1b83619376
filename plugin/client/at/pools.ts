// `at` of a client: makes a resource of each pool, and looks after it in the background.

import type { EventEmitter } from 'node:events'
import type { Logger } from '../../../tc-core/base/logger.ts'
import { untraced } from '../../../tc-core/base/untraced.ts'
import { invalidOption } from '../common/errors.ts'
import type { Resources } from '../connection/resource.ts'
import type { Databases } from '../databases/databases.ts'
import { mysqlPoolOf } from '../databases/mysql.ts'
import { PLAIN_POOL, plainPoolOf, watchUse } from '../databases/plain-pool.ts'
import { withMembers } from '../databases/wrap.ts'
import type { Transactions } from '../transactions/transaction.ts'
import { type AtApi, readAtOptions } from './definitions.ts'
import { driverOf } from './engines.ts'
import { PhaseOne } from './phase-one.ts'
import { PhaseTwo } from './phase-two.ts'
import { Prisma } from './prisma.ts'
import { Schema } from './schema.ts'

export const MAINTENANCE_INTERVAL_MS = 60_000

interface Wrapped {
  readonly schema: Schema
  readonly phaseOne: PhaseOne
  readonly phaseTwo: PhaseTwo
  readonly unwatch: () => void
}

export class AtPools {
  readonly #transactions: Transactions
  readonly #resources: Resources
  readonly #log: Logger
  readonly #databases: Databases
  readonly #prisma: Prisma
  readonly #wrapped = new Map<object, Wrapped>()
  #timer: NodeJS.Timeout | undefined
  #maintaining: Promise<void> | undefined
  #isClosed = false

  constructor(transactions: Transactions, resources: Resources, databases: Databases, log: Logger) {
    this.#databases = databases
    this.#transactions = transactions
    this.#resources = resources
    this.#log = log
    this.#prisma = new Prisma(transactions)
  }

  readonly api: AtApi = {
    at: (given, options) => {
      const settings = readAtOptions(options)
      const pool = plainPoolOf(given)
      const engine = driverOf(pool).engine(this.#databases.of(pool))
      const schema = new Schema(engine, this.#log)
      const resourceId = settings.resourceId ?? engine.resourceId
      const parts = {
        resourceId,
        settings,
        schema,
        transactions: this.#transactions,
        resources: this.#resources,
        prisma: this.#prisma,
        locals: this.#databases.locals,
        poolSize: engine.pools.app.size,
        log: this.#log
      }
      const [phaseOne, phaseTwo] = [new PhaseOne(parts), new PhaseTwo(parts, engine, this.#log)]
      this.#resources.declare(phaseTwo)
      const on = this.#prisma.watch(pool as unknown as EventEmitter, (): unknown => wrapper)
      const wrapper = withMembers(pool, { ...engine.membersOfPool(phaseOne, settings), on, [PLAIN_POOL]: pool })
      this.#wrapped.set(wrapper, { schema, phaseOne, phaseTwo, unwatch: this.#warnOfUse(pool, resourceId) })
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

    respectLocks: (work) => this.#transactions.checkingLocks(work),

    prismaExtension: () => this.#prisma.extension()
  }

  #warnOfUse(original: object, resourceId: string): () => void {
    let hasWarned = false
    return watchUse(mysqlPoolOf(original) ?? original, () => {
      const transaction = this.#transactions.current()
      // An action undoes its work itself.
      if (hasWarned || !transaction || transaction.isEnded || this.#transactions.isInPhaseOne) return
      hasWarned = true
      this.#log.warn(
        { xid: transaction.xid, resourceId, stack: new Error('first use').stack },
        'the original pool is used in a global transaction, and a rollback will not undo its writes: use the pool that at() returns'
      )
    })
  }

  /** Checks the migrations of all pools so far. */
  async ready(): Promise<void> {
    for (const { schema } of this.#wrapped.values()) await schema.check()
  }

  /** Looks for changes of the schemas, and deletes old undo logs. */
  maintain(): Promise<void> {
    return (this.#maintaining ??= untraced(() => this.#maintain()).finally(() => (this.#maintaining = undefined)))
  }

  async #maintain(): Promise<void> {
    for (const { schema, phaseTwo } of this.#wrapped.values()) {
      try {
        await schema.refresh()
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
    for (const { unwatch } of this.#wrapped.values()) unwatch()
    await this.#maintaining
  }
}
