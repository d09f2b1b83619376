// The rows of the fence in the table tcc_fence_log, and the choice of a connection for each statement on them.
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { SeataError } from '../../common/errors.ts'
import { Slots } from '../../common/slots.ts'
import {
  type Connection,
  type Database,
  type Queries,
  type Session,
  type Statement,
  type Values,
  WAIT_TIMEOUT_MS
} from '../../databases/database.ts'
import type { Pools } from '../../databases/databases.ts'
import { useFirst } from '../../databases/joined-pools.ts'
import { explainConflict, limitLockWaits, RESTORE_LOCK_WAITS } from '../../databases/lock-waits.ts'
import { findOwnTable, isDuplicateKey, isMissingTable } from '../../databases/own-tables.ts'
import type { RowHolders } from '../../databases/row-holders.ts'
import { type Handler, runHandler } from './handler-client.ts'
import { lazyClient } from './lazy-client.ts'
import { PhaseOnePool } from './phase-one-pool.ts'
import {
  type FencedBranch,
  type FenceRows,
  type LazyTransaction,
  LEASED,
  type PhaseOneStart,
  type RowSession,
  type RowStatus,
  tooLate
} from './rows.ts'
import { CLEAN_BATCH, type Statements, statementsOf, valuesToDelete } from './statements.ts'
import { FENCE_TABLE, FenceStatus } from './table.ts'

const { Tried, Started } = FenceStatus

interface SqlSession extends RowSession {
  readonly connection: Session
}

export class SqlRows implements FenceRows<SqlSession> {
  /** The client's own connections, which requests cannot use up. */
  readonly database: Database
  readonly sharesCommits: boolean
  readonly #pools: Pools
  readonly #holders: RowHolders
  readonly #phaseOnePool: PhaseOnePool
  /** Limits the handlers of phase two, so that one connection stays free for the client's other statements. */
  readonly #phaseTwoSlots: Slots
  #sql: Statements

  constructor(pools: Pools, holders: RowHolders) {
    this.database = pools.own
    this.sharesCommits = pools.own.dialect === 'postgres'
    this.#holders = holders
    this.#pools = pools
    this.#phaseOnePool = new PhaseOnePool(pools.app, systemRuntime)
    this.#phaseTwoSlots = new Slots(pools.own.size - 1, WAIT_TIMEOUT_MS, pools.own.name)
    this.#sql = statementsOf(pools.own.dialect, FENCE_TABLE)
  }

  /** On PostgreSQL, this also looks up the name under which the later statements reach the table. */
  async check(): Promise<void> {
    const { dialect } = this.database
    try {
      await this.database.briefly(async (session) => {
        const table = dialect === 'postgres' ? await findOwnTable(session, FENCE_TABLE, 'current_user') : undefined
        this.#sql = statementsOf(dialect, table?.usable ?? FENCE_TABLE)
        await session.query(this.#sql.check)
      })
    } catch (cause) {
      const { code = '', message } = cause as NodeJS.ErrnoException
      const text = isMissingTable(cause)
        ? `the database has no table tcc_fence_log: run "fastify-seata migrate URL --mode tcc", or apply the SQL from "fastify-seata fence-sql ${dialect}"`
        : `the table tcc_fence_log cannot be read: ${message || code}`
      throw new SeataError('SEATA_FENCE_UNAVAILABLE', text, { cause })
    }
  }

  async insertLeased(branch: FencedBranch): Promise<void> {
    await this.database.shared
      .change(this.#sql.insertLeased, rowOf(branch, Started))
      .catch((error) => Promise.reject(explainDuplicate(branch, error)))
  }

  async insertWith(branch: FencedBranch, insert: Statement): Promise<boolean> {
    if (!this.sharesCommits) return false
    try {
      await this.database.shared.change(this.#sql.insert, rowOf(branch, Tried), insert)
      return true
    } catch (error) {
      if (isDuplicateKey(error)) return false
      throw error
    }
  }

  async lease(branch: FencedBranch, status: number): Promise<boolean> {
    return (await this.database.shared.change(this.#sql.lease, [...keyOf(branch), status])) > 0
  }

  async renew(branch: FencedBranch, status: number): Promise<void> {
    await this.#pools.reserve.change(this.#sql.renew, [...keyOf(branch), status])
  }

  async release(branch: FencedBranch, status: number): Promise<void> {
    await this.database.change(this.#sql.update, [status, ...keyOf(branch), status])
  }

  async update(branch: FencedBranch, from: number, to: number, work?: Statement): Promise<boolean> {
    const { shared } = this.database
    if (work && !this.sharesCommits)
      return shared.change(work.sql, work.values).then(() => this.update(branch, from, to))
    return (await shared.change(this.#sql.update, [to, ...keyOf(branch), from], work)) > 0
  }

  /** A locking read, which a proxy sends to the primary. */
  statusOf(branch: FencedBranch): Promise<RowStatus> {
    return this.database.briefly((session) => this.#statusIn(session, branch))
  }

  async triedIn(xid: string): Promise<bigint[]> {
    return (await this.database.shared.query(this.#sql.prepared, [xid])).map(([id]) => BigInt(String(id)))
  }

  async inPhaseOne<T>(
    branch: FencedBranch,
    start: PhaseOneStart,
    work: (session: SqlSession) => Promise<T>
  ): Promise<T> {
    const first = start.inserts ? { sql: this.#sql.insert, values: rowOf(branch, Tried) } : undefined
    let hasRow = false
    const run = (connection: Session) => {
      hasRow = true
      return work(this.#sessionOn(connection))
    }
    const lockTimeout = this.#holders.lockTimeoutOf(branch.xid)
    try {
      if (lockTimeout !== undefined) return await this.#besideXa(lockTimeout, run, first)
      return await this.#withAppConnection(branch, start, (connection) =>
        connection.transaction(() => run(connection), first)
      )
    } catch (error) {
      throw hasRow ? error : explainDuplicate(branch, error)
    }
  }

  /**
   * The global transaction holds rows in an XA branch. The handler may want one of them, and the database cannot see
   * that deadlock, so the wait is limited.
   */
  #besideXa<T>(lockTimeout: number, work: (session: Session) => Promise<T>, first: Statement | undefined): Promise<T> {
    const { dialect } = this.database
    return this.#pools.spare
      .transaction(async (session) => {
        await session.query(limitLockWaits(dialect, lockTimeout))
        return work(session).finally(() => dialect === 'mysql' && session.query(RESTORE_LOCK_WAITS).catch(() => {}))
      }, first)
      .catch((error) => Promise.reject(explainConflict(error)))
  }

  #withAppConnection<T>(
    { xid }: FencedBranch,
    { isNested, request }: PhaseOneStart,
    run: (connection: Connection) => Promise<T>
  ): Promise<T> {
    const { app, joined } = this.#pools
    const pool = this.#phaseOnePool
    // With XA, joined requests have connections of their own, so no slots need to be left to them.
    const mayCall = !joined.caller && request?.mayCall === true
    // The handler may hold a connection during its calls, so the services that it calls get a greater depth.
    if (mayCall) request.writers.usesPool = true
    const { depth = 0, mayLackNames = false } = request?.writers ?? {}
    const hasCalled = () => request?.hasCalled() === true
    const applicant = { xid, depth, mayBeDeeper: mayLackNames, mayCall, hasCalled, isNested }
    const usual: Pick<Database, 'withConnection'> = { withConnection: (use) => pool.withConnection(applicant, use) }
    // The requests that hold the pool's connections may be this one's callers, and so may be waiting for it. While the
    // pool is full, a joined request may therefore take a connection of the extra pool for its depth.
    const extra = joined.for()
    return extra && (app.isExhausted || pool.isFull) ? useFirst([usual, extra], run) : usual.withConnection(run)
  }

  inPhaseTwo<T>(
    work: (session: SqlSession, hasChanged: boolean) => Promise<T>,
    first?: { readonly branch: FencedBranch; readonly to: number }
  ): Promise<T> {
    const finish = first && { sql: this.#sql.finish, values: [first.to, ...keyOf(first.branch), Tried] }
    return this.#phaseTwoSlots.run(() =>
      this.database.transaction((connection, changed) => work(this.#sessionOn(connection), changed > 0), finish)
    )
  }

  transaction<T>(work: (session: SqlSession) => Promise<T>): Promise<T> {
    return this.database.transaction((connection) => work(this.#sessionOn(connection)))
  }

  runLazily<T>(handler: Handler<T>, { begin, begun }: LazyTransaction<SqlSession>): Promise<T> {
    const { database } = this
    const client = lazyClient(database.sample as object, async () => (await begin()).connection.client as object)
    const target = async () => (await begun())?.connection ?? database
    const queries: Queries = {
      query: async (sql, values) => (await target()).query(sql, values),
      change: async (sql, values) => (await target()).change(sql, values)
    }
    const close = () =>
      void begun()
        ?.then(({ connection }) => connection.closeAtRelease())
        .catch(() => {})
    return runHandler((guarded) => handler(guarded, queries), client, database.dialect, close)
  }

  /**
   * Deletes some rows of an action whose branches ended at least `age` ms ago. Resolves with whether there may be more.
   * @param isPattern `action` is a pattern for LIKE
   */
  clean(action: string, age: number, isPattern = false): Promise<boolean> {
    return this.inPhaseTwo(async ({ connection }) => {
      const old = isPattern ? this.#sql.oldByPattern : this.#sql.old
      const keys = (await connection.query(old, [Math.ceil(age / 1000), action])).map((key) => key.map(String))
      if (keys.length > 0) await connection.query(this.#sql.delete, valuesToDelete(this.database.dialect, keys))
      return keys.length === CLEAN_BATCH
    })
  }

  #sessionOn(connection: Session): SqlSession {
    const sql = this.#sql
    const { client, closeAtRelease } = connection
    const run = <T>(handler: Handler<T>) =>
      runHandler((guarded) => handler(guarded, connection), client, this.database.dialect, closeAtRelease)
    return {
      connection,
      run,
      insertIfAbsent: async (branch, status) =>
        void (await connection.query(sql.insertIfAbsent, rowOf(branch, status))),
      update: async (branch, from, to) => (await connection.change(sql.update, [to, ...keyOf(branch), from])) > 0,
      // The lock keeps other processes from renewing the lease while it is shortened.
      lock: async (branch) => {
        const status = await this.#statusIn(connection, branch)
        if (status === LEASED) await connection.query(sql.shorten, keyOf(branch))
        return status
      },
      async runAndUndo(handler) {
        const driver = client as { query(sql: string): Promise<unknown> }
        await driver.query('SAVEPOINT seata_repeat')
        await run(handler)
        await driver.query('ROLLBACK TO SAVEPOINT seata_repeat')
      }
    }
  }

  async #statusIn(connection: Session, branch: FencedBranch): Promise<RowStatus> {
    const [row] = await connection.query(this.#sql.lock, keyOf(branch))
    return row && (Number(row[1]) ? LEASED : Number(row[0]))
  }
}

function keyOf({ xid, branchId }: FencedBranch): string[] {
  return [xid, String(branchId)]
}

function rowOf(branch: FencedBranch, status: number): Values {
  return [...keyOf(branch), branch.resourceId, status]
}

function explainDuplicate(branch: FencedBranch, error: unknown): unknown {
  return isDuplicateKey(error) ? tooLate(branch) : error
}
