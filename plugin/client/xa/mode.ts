// Gives all code of a request the one connection of its branch.
import { withoutLogin } from '../../../tc-core/base/secrets.ts'
import { withDeadline } from '../../../tc-core/base/timing.ts'
import { SeataError } from '../common/errors.ts'
import { type Database, WAIT_TIMEOUT_MS } from '../databases/database.ts'
import { useFirst } from '../databases/joined-pools.ts'
import type { LocalTransactions } from '../databases/local-transactions.ts'
import { readSql } from '../databases/sql/sql.ts'
import type { ManagedTransaction, Transactions } from '../transactions/transaction.ts'
import type { Borrowed, Mode } from '../wrapping/mode.ts'
import { XaBranch } from './branch.ts'
import type { Catalog } from './catalog.ts'
import { type Branches, XaConnection } from './connection.ts'
import type { Engine, Link } from './engine.ts'
import type { XaParts, XaResource } from './resource.ts'
import { SharedConnection } from './shared-connection.ts'

export class XaMode implements Mode, Branches {
  readonly engine: Engine
  readonly catalog: Catalog
  readonly transactions: Transactions
  readonly locals: LocalTransactions
  readonly #resource: XaResource
  readonly #parts: XaParts
  /** How many connections branches hold or wait for. */
  #takenByBranches = 0

  constructor(resource: XaResource, parts: XaParts) {
    this.engine = resource.engine
    this.catalog = resource.catalog
    this.transactions = parts.transactions
    this.locals = parts.databases.locals
    this.#resource = resource
    this.#parts = parts
    resource.pools.joined.caller = () => this.current()?.writers
  }

  current(): ManagedTransaction | undefined {
    return this.transactions.place().transaction
  }

  transactionFor(): ManagedTransaction | undefined {
    return this.current()
  }

  passes(sql: string, isStream = false): boolean {
    if (this.current() || this.#needsSpare() || (!isStream && this.#needsOverflow())) return false
    this.noteOutside(sql)
    return true
  }

  noteOutside(sql: string): void {
    const isLate = this.transactions.place().kind === 'committed'
    if (isLate && readSql(sql, this.engine.dialect).isWriting) this.transactions.noteLateWork()
  }

  holdFor({ xid }: ManagedTransaction): () => void {
    return this.#parts.databases.holders.add(xid, this.#resource.lockTimeout)
  }

  /**
   * Throws if the transaction has ended. A participant's caller has been told of a success by then, and may have
   * committed. So a late write is also logged, in case the application catches the error.
   */
  assertInTime(transaction: ManagedTransaction, sql: string): void {
    if (!transaction.isEnded) return
    const { xid, route, isLauncher, isRollbackOnly, outcome } = transaction
    const { isWriting, leavesOpen } = readSql(sql, this.engine.dialect)
    if (!isLauncher && !isRollbackOnly && outcome !== 'rolledBack' && (isWriting || leavesOpen))
      this.#parts.log.error(
        { xid, route },
        'a statement came after its call had answered, and the transaction can commit without it: write before you answer'
      )
    transaction.assertOpen()
  }

  async statement<T>(sql: string, run: (transaction?: ManagedTransaction) => Promise<T>): Promise<T> {
    return await this.transactions.admit((transaction) => {
      if (transaction) this.assertInTime(transaction, sql)
      return transaction ? transaction.track(() => run(transaction)) : run()
    })
  }

  intercept(connection: object): XaConnection {
    return new XaConnection(this.engine.link(connection), this)
  }

  branchOf(transaction: ManagedTransaction): XaBranch {
    transaction.writers.usesPool = true
    return transaction.openBranch(this, (owner) => new XaBranch(owner, this.#resource))
  }

  borrow(): Promise<Borrowed> | undefined {
    const transaction = this.current()
    if (transaction && !transaction.isEnded)
      return transaction.track(() => {
        const branch = this.branchOf(transaction)
        if (branch.connection) return this.#lend(branch.connection)
        const owner = branch.transaction
        if (!this.#resource.pools.app.isExhausted) return this.#lend(branch.adopt(this.#takeFor(branch)))
        owner.awaitedPool = this.#fullPool
        return this.#lend(branch.adopt(this.#takeFor(branch)))
          .catch(this.#namePool)
          .finally(() => (owner.awaitedPool = undefined))
      })
    const { app, spare, overflow } = this.#resource.pools
    if (this.#needsSpare()) return this.#lend(this.#take(spare))
    if (this.#needsOverflow()) return this.#lend(this.#take(app, overflow))
  }

  /**
   * Whether the full pool must be bypassed, because a transaction that holds rows waits for this work. That may be the
   * transaction `xid`, one whose action is running, or one that the work has suspended.
   */
  #needsSpare(xid = ''): boolean {
    if (!this.#resource.pools.app.isExhausted) return false
    const { servedXid, suspended } = this.transactions.place()
    const { holders } = this.#parts.databases
    return [xid, servedXid, ...suspended.map((one) => one.xid)].some((one) => holders.lockTimeoutOf(one) !== undefined)
  }

  #poolFor({ xid, isLauncher }: ManagedTransaction): Database | Promise<Database> {
    const { app, spare } = this.#resource.pools
    if (this.#needsSpare(xid)) return spare
    if (isLauncher || !app.isExhausted) return app
    // An earlier call may have gone to another replica.
    return this.#resource.listPrepared().then((keys) => (keys?.some((key) => key.xid === xid) ? spare : app))
  }

  /**
   * Whether branches have filled the pool. They may be waiting for this very work, as when a service that they call
   * calls back.
   */
  #needsOverflow(): boolean {
    return this.#takenByBranches > 0 && this.#resource.pools.app.isExhausted
  }

  #takeFor({ transaction }: XaBranch): SharedConnection {
    const pool = this.#poolFor(transaction)
    return new SharedConnection(async (use) => {
      this.#takenByBranches++
      try {
        // Avoids an `await` if it can, so that no other caller takes the last free connection first.
        const database = pool instanceof Promise ? await pool : pool
        const joined = database.isExhausted && this.#resource.pools.joined.for(transaction.writers)
        await this.#useFirst(joined ? [database, joined] : [database], use)
      } finally {
        this.#takenByBranches--
      }
    })
  }

  #take(...pools: Database[]): SharedConnection {
    return new SharedConnection((use) => this.#useFirst(pools, use))
  }

  #useFirst(pools: Database[], use: (link: Link) => Promise<void>): Promise<void> {
    return useFirst(pools, ({ client }) => use(this.engine.link(client as object)))
  }

  get #fullPool(): string {
    const { id, pools } = this.#resource
    return `the pool of ${withoutLogin(id)}, whose ${pools.app.size} connections are all taken`
  }

  /** A driver with a limit of its own for the wait, such as `connectionTimeoutMillis`, does not name the pool. */
  readonly #namePool = (error: unknown): never => {
    if (error instanceof Error && !(error instanceof SeataError) && this.#resource.pools.app.isExhausted)
      error.message += ` (while waiting for ${this.#fullPool})`
    throw error
  }

  async #lend(shared: SharedConnection): Promise<Borrowed> {
    const letGo = shared.use()
    try {
      const link = await withDeadline(this.#parts.clock, WAIT_TIMEOUT_MS, shared.link, () => {
        const text = `no connection became free within ${WAIT_TIMEOUT_MS} ms in ${this.#fullPool}: the pool is too small, or its users wait for a row`
        throw new SeataError('SEATA_POOL_FULL', text, { xid: this.current()?.xid })
      })
      return { connection: link.connection, interceptor: new XaConnection(link, this, shared) }
    } finally {
      letGo()
    }
  }
}
