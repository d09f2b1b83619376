// The fence: a row for each branch, written in the local transaction of its handlers. It makes repeated, early and late
// calls harmless.
//
// The coordinator repeats a call of phase two until it gets an answer, and may send it to any replica. A rollback can
// overtake its prepare, and a launcher that tolerates a failed call can commit a branch whose prepare has failed. So
// every call first inserts or locks the branch's row, and changes its status in the same local transaction as the
// handler's work. Either both are committed, or neither.
//
//   the row is   prepare      commit              rollback            cancel
//   missing      run, Tried   go on to cancel     Suspended (1)       Suspended (1, 2)
//   Started      refused      go on to cancel     run, RolledBack     run the rollback, Cancelled
//   Tried        refused      run, Committed      run, RolledBack     again
//   Committed    refused      done                needs an operator   again
//   RolledBack   refused      needs an operator   done                again
//   Suspended    refused      go on to cancel     done (1)            done (1)
//   Cancelled    refused      done                done                again
//   leased       refused      again               again               again
//
// "run" calls the handler, and a status is the one that the row gets. With "again", the coordinator repeats the call.
// `cancel` is the second half of a commit that has found no successful prepare (see ../phase-two.ts).
// 1. If phase one is known to have written a row (`hadRow`), that row was lost, and the branch needs an operator.
//    If a handler with external effects may have run unreported (`mayHaveRun`), a missing row counts as Started.
// 2. If phase one would not have reported its row, a missing row proves nothing, and the answer is "again".
//
// The database cannot undo a handler with external effects, and no connection should be held while such a handler runs.
// So `prepareExternal` first commits the row as Started, with a lease (lease.ts), and sets Tried when the handler has
// succeeded. `finishExternal` takes a lease for phase two in the same way. If a process dies, its lease runs out.
//
// Committed, RolledBack, Suspended and Cancelled are final, and only such rows are deleted after their retention. XA
// branches use the same table in their own way (xa/branch.ts).

import { AsyncLocalStorage } from 'node:async_hooks'
import { RecentMap } from '../../../../tc-core/base/collections.ts'
import { NeedsOperator, SeataError } from '../../common/errors.ts'
import { Slots } from '../../common/slots.ts'
import type { Branch, PhaseTwoResult } from '../../connection/resource.ts'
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
import { Lease } from './lease.ts'
import { CLEAN_BATCH, type Statements, statementsOf } from './statements.ts'
import { FENCE_TABLE, FenceStatus } from './table.ts'

const { Tried, Committed, RolledBack, Suspended, Started, Cancelled } = FenceStatus

export type FencedBranch = Pick<Branch, 'xid' | 'branchId' | 'resourceId'>
/**
 * @param isSqlKept the SQL of phase one is committed, and not undone yet. Phase one sets the status Tried in the local
 * transaction of that SQL, so the status tells this even after a crash
 */
type PhaseTwoHandler = (client: unknown, queries: Queries, isSqlKept: boolean) => unknown
/** Whether phase one is known to have written its row. See `Progress` in input.ts. */
export type HadRow = boolean | 'mayHaveRun'
export interface ExternalEvents<T> {
  /** Awaited between the commit of the row and the handler. */
  onRow?(): Promise<unknown>
  /** See `Lease.run`. */
  onResult?(result: T): void
}
/** Stands in for the status of a row that has a lease, because a handler with external effects may be running. */
const LEASED = -1
/**
 * Bounds `#steps`, because phase two may never come to this process. A forgotten step only costs a statement of its
 * own.
 */
const REMEMBERED_TRANSACTIONS = 1_000

const inPhaseOne = new AsyncLocalStorage<true>()

export class Fence {
  readonly #pools: Pools
  readonly #holders: RowHolders
  readonly #phaseOneSlots: Slots
  readonly #phaseTwoSlots: Slots
  /** The branches of `noteStep` by XID and branch id, with the result of `#mark` once that has begun. */
  readonly #steps = new RecentMap<string, Map<bigint, Promise<boolean> | undefined>>(REMEMBERED_TRANSACTIONS)
  #sql: Statements

  /**
   * The slots keep handlers from taking all connections of a pool: they may query the pool themselves, and other code
   * needs it meanwhile.
   */
  constructor(pools: Pools, holders: RowHolders) {
    this.#holders = holders
    this.#pools = pools
    this.#phaseOneSlots = new Slots(Math.max(1, Math.floor(pools.app.size * 0.8)))
    this.#phaseTwoSlots = new Slots(pools.own.size - 1, WAIT_TIMEOUT_MS, pools.own.name)
    this.#sql = statementsOf(pools.own.dialect, FENCE_TABLE)
  }

  /** The client's own connections, which requests cannot use up. */
  get database(): Database {
    return this.#pools.own
  }

  /** Finds the table. Rejects with SEATA_FENCE_UNAVAILABLE if it cannot be read. */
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

  /** Runs the handler, unless the rollback came first. If the handler fails, neither its work nor the row remains. */
  async prepare<T>(branch: FencedBranch, handler: Handler<T>): Promise<T> {
    let hasRow = false
    const work = (session: Session) => {
      hasRow = true
      return inPhaseOne.run(true, () => this.#run(session, handler))
    }
    try {
      return await this.#phaseOne(branch, work, { sql: this.#sql.insert, values: rowOf(branch, Tried) })
    } catch (error) {
      throw hasRow ? error : explainDuplicate(branch, error)
    }
  }

  /**
   * For a handler that the database cannot undo. The row is committed first, so the rollback runs even if the handler
   * fails or the process dies.
   */
  async prepareExternal<T>(branch: FencedBranch, handler: Handler<T>, events: ExternalEvents<T> = {}): Promise<T> {
    await this.database.shared
      .change(this.#sql.insertLeased, rowOf(branch, Started))
      .catch((error) => Promise.reject(explainDuplicate(branch, error)))
    return this.#lease(branch, Started, Tried).run(async (client, queries) => {
      await events.onRow?.()
      return inPhaseOne.run(true, handler, client, queries)
    }, events.onResult)
  }

  /**
   * Like `prepare`, for a handler whose work is one INSERT. On PostgreSQL, that and the row are one statement. Resolves
   * with false if nothing was written: the caller must then use `prepare`, which also tells which row is in the way.
   */
  async prepareWith(branch: FencedBranch, work: Statement): Promise<boolean> {
    if (this.database.dialect !== 'postgres') return false
    try {
      await this.database.shared.change(this.#sql.insert, rowOf(branch, Tried), work)
      return true
    } catch (error) {
      if (isDuplicateKey(error)) return false
      throw error
    }
  }

  /**
   * Rejects if the database has lost the prepare of one of these branches of a transaction. A database that is down
   * proves no loss.
   */
  async assertPrepared(branches: readonly FencedBranch[]): Promise<void> {
    const { xid } = branches[0]!
    const rows = await this.database.shared.query(this.#sql.prepared, [xid]).catch(() => undefined)
    const found = new Set(rows?.map(([id]) => String(id)))
    for (const branch of branches) {
      if (!rows || found.has(String(branch.branchId))) continue
      // A proxy may have sent the query to a replica that lags. A locking read goes to the primary.
      const status = await this.database.briefly((session) => this.#statusOf(session, branch)).catch(() => Tried)
      if (status === Tried || status === Committed) continue
      if (status === RolledBack) throw rolledBack(branch)
      const text = `${branch.resourceId} has succeeded, but the database has lost that in tcc_fence_log`
      throw new SeataError('SEATA_LOCAL_TRANSACTION_LOST', text, { xid })
    }
  }

  /**
   * Phase two for a handler with external effects. Resolves with false if the row is missing or leased, or has another
   * status than expected. The caller must then use `commit` or `rollback`.
   */
  async finishExternal(
    branch: FencedBranch,
    decision: 'commit' | 'rollback',
    handler: PhaseTwoHandler
  ): Promise<boolean> {
    const [sources, to] = decision === 'commit' ? [[Tried], Committed] : [[Started, Tried], RolledBack]
    for (const from of sources) {
      const values = [...keyOf(branch), from]
      if (!(await this.database.shared.change(this.#sql.lease, values).catch(explainMissingTable))) continue
      await this.#lease(branch, from, to).run(startingFrom(from, handler))
      return true
    }
    return false
  }

  /**
   * Notes the successful prepare of a branch whose commit does nothing. On PostgreSQL, its row is then marked as
   * committed together with that of the transaction's first branch, and so with the same flush.
   */
  noteStep({ xid, branchId }: FencedBranch): void {
    if (this.database.dialect !== 'postgres') return
    this.#steps.set(xid, (this.#steps.get(xid) ?? new Map()).set(branchId, undefined))
  }

  /** For a noted step that must be undone even if its transaction commits, or that has ended otherwise. */
  forgetStep({ xid, branchId }: FencedBranch): void {
    const steps = this.#steps.get(xid)
    if (steps?.delete(branchId) && steps.size === 0) this.#steps.delete(xid)
  }

  /**
   * Commits a branch that needs no handler. Resolves with false if the row's status was not Tried.
   * @param work a repeatable statement, which runs whatever the status is
   */
  async markCommitted(branch: FencedBranch, work?: Statement): Promise<boolean> {
    const steps = this.#steps.get(branch.xid)
    const earlier = steps?.get(branch.branchId)
    this.forgetStep(branch)
    if (earlier) return (await earlier) || this.#mark(branch)
    // Each repeats the work, because only statements with the same text are shared.
    for (const [branchId, marking] of steps ?? [])
      if (!marking)
        steps!.set(
          branchId,
          this.#mark({ ...branch, branchId }, work).catch(() => false)
        )
    return this.#mark(branch, work)
  }

  async #mark(branch: FencedBranch, work?: Statement): Promise<boolean> {
    const { dialect, shared } = this.database
    if (work && dialect !== 'postgres') return shared.change(work.sql, work.values).then(() => this.#mark(branch))
    const values = [Committed, ...keyOf(branch), Tried]
    return (await shared.change(this.#sql.update, values, work).catch(explainMissingTable)) > 0
  }

  /**
   * Runs the rollback again if it has overtaken phase one. That can happen if the lease has run out. Only the external
   * effects of the second run count, because the handler's work in the database was committed the first time.
   */
  async repeatEarlyRollback(branch: FencedBranch, rollback: PhaseTwoHandler): Promise<boolean> {
    const status = await this.database.briefly((session) => this.#statusOf(session, branch))
    if (status !== RolledBack && status !== Cancelled) return false
    await this.#phaseTwo(async (session) => {
      const client = session.client as { query(sql: string): Promise<unknown> }
      await client.query('SAVEPOINT seata_repeat')
      await this.#run(session, startingFrom(status, rollback))
      await client.query('ROLLBACK TO SAVEPOINT seata_repeat')
    })
    return true
  }

  /**
   * After a failed prepare: resolves with true if the prepare has certainly left nothing, and never will. Its error
   * alone does not show that, because a COMMIT may have lost only its answer.
   */
  suspend(branch: FencedBranch): Promise<boolean> {
    return this.database.transaction(
      async (session) => (await this.#lockOrInsert(session, branch, Suspended)) === Suspended
    )
  }

  commit(branch: FencedBranch, handler: PhaseTwoHandler): Promise<PhaseTwoResult | 'unprepared'> {
    return this.#finishTried(branch, Committed, handler, async (session) => {
      const status = await this.#lock(session, branch).catch(explainMissingTable)
      if (status === LEASED) return 'again'
      if (status === Committed || status === Cancelled) return 'done'
      if (status === undefined || status === Started || status === Suspended) return 'unprepared'
      if (status !== Tried) return 'needsOperator'
      await this.#update(session, branch, status, Committed)
      await this.#run(session, startingFrom(status, handler))
      return 'done'
    })
  }

  /**
   * Ends an unprepared branch of a committed transaction, and keeps a late prepare out.
   * @param hadRow undefined if phase one would not have reported its row
   */
  cancel(branch: FencedBranch, rollback: PhaseTwoHandler, hadRow: HadRow | undefined): Promise<PhaseTwoResult> {
    return this.#phaseTwo(async (session) => {
      const status = await (hadRow === undefined
        ? this.#lock(session, branch)
        : this.#lockToUndo(session, branch, hadRow))
      if (status === Suspended) return 'done'
      if (status !== Started) return 'again'
      await this.#update(session, branch, status, Cancelled)
      await this.#run(session, startingFrom(status, rollback))
      return 'done'
    })
  }

  rollback(branch: FencedBranch, handler: PhaseTwoHandler, hadRow: HadRow = false): Promise<PhaseTwoResult> {
    const byStatus = async (session: Session): Promise<PhaseTwoResult> => {
      const status = await this.#lockToUndo(session, branch, hadRow)
      if (status === RolledBack || status === Suspended || status === Cancelled) return 'done'
      if (status === LEASED) return 'again'
      // The clean-up has deleted the row just now.
      if (status === undefined) return 'again'
      if (status !== Tried && status !== Started) return 'needsOperator'
      await this.#update(session, branch, status, RolledBack)
      await this.#run(session, startingFrom(status, handler))
      return 'done'
    }
    // A row that may be missing must be inserted before anything locks it: see `#lockOrInsert`.
    return hadRow === true ? this.#finishTried(branch, RolledBack, handler, byStatus) : this.#phaseTwo(byStatus)
  }

  /**
   * Nearly every phase two finds its row as Tried, so the first statement changes that without looking.
   * @param otherwise runs instead of the handler, in the same local transaction
   */
  async #finishTried<T>(
    branch: FencedBranch,
    to: number,
    handler: PhaseTwoHandler,
    otherwise: (session: Session) => Promise<T>
  ): Promise<T | 'done'> {
    let hasBegun = false
    const work = async (session: Session, changed: number) => {
      hasBegun = true
      if (changed === 0) return otherwise(session)
      await this.#run(session, startingFrom(Tried, handler))
      return 'done' as const
    }
    try {
      return await this.#phaseTwo(work, { sql: this.#sql.finish, values: [to, ...keyOf(branch), Tried] })
    } catch (error) {
      if (hasBegun) throw error
      return explainMissingTable(error)
    }
  }

  /**
   * Deletes some rows of an action whose branches ended at least `age` ms ago. Resolves with whether there may be more.
   * @param isPattern `action` is a pattern for LIKE
   */
  clean(action: string, age: number, isPattern = false): Promise<boolean> {
    return this.#phaseTwo(async (session) => {
      const keys = await session.query(isPattern ? this.#sql.oldByPattern : this.#sql.old, [
        Math.ceil(age / 1000),
        action
      ])
      // One by one: a DELETE of a range would lock the gaps between the rows, and wait for running branches.
      for (const key of keys) await session.query(this.#sql.delete, key.map(String))
      return keys.length === CLEAN_BATCH
    })
  }

  /**
   * Runs the local transaction of a prepare. A nested action takes no slot, because it must not wait for the slot of
   * the handler that calls it.
   */
  #phaseOne<T>(
    { xid }: FencedBranch,
    work: (session: Session) => Promise<T>,
    first: Statement | undefined,
    isNested = inPhaseOne.getStore() === true
  ): Promise<T> {
    const lockTimeout = this.#holders.lockTimeoutOf(xid)
    // The global transaction holds rows in an XA branch. The handler may want one of them, and the database cannot see
    // that deadlock, so the wait is limited.
    if (lockTimeout !== undefined)
      return this.#pools.spare
        .transaction(async (session) => {
          const { dialect } = this.database
          await session.query(limitLockWaits(dialect, lockTimeout))
          return work(session).finally(() => dialect === 'mysql' && session.query(RESTORE_LOCK_WAITS).catch(() => {}))
        }, first)
        .catch((error) => Promise.reject(explainConflict(error)))
    const { app, joined } = this.#pools
    const slots = this.#phaseOneSlots
    const usual: Pick<Database, 'withConnection'> = isNested
      ? app
      : { withConnection: (use) => slots.run(() => app.withConnection(use)) }
    const run = (connection: Connection) => connection.transaction(() => work(connection), first)
    // The requests that hold the pool, or wait for it in the slots, may be waiting for this one.
    const extra = joined.for()
    return extra && (app.isExhausted || slots.isFull) ? useFirst([usual, extra], run) : usual.withConnection(run)
  }

  #phaseTwo<T>(work: (session: Session, changed: number) => Promise<T>, first?: Statement): Promise<T> {
    return this.#phaseTwoSlots.run(() => this.database.transaction(work, first))
  }

  #lease(branch: FencedBranch, from: number, to: number): Lease {
    const isNested = inPhaseOne.getStore() === true
    return new Lease({
      pools: this.#pools,
      sql: this.#sql,
      key: keyOf(branch),
      from,
      to,
      transaction: (work) => (to === Tried ? this.#phaseOne(branch, work, undefined, isNested) : this.#phaseTwo(work)),
      overtaken: () => (to === Tried ? tooLate(branch) : new Error('another process has changed the row in the fence'))
    })
  }

  #run<T>(session: Session, handler: Handler<T>): Promise<T> {
    return runHandler(
      (client) => handler(client, session),
      session.client,
      this.database.dialect,
      session.closeAtRelease
    )
  }

  async #lockToUndo(session: Session, branch: FencedBranch, hadRow: HadRow): Promise<number | undefined> {
    const ifMissing = hadRow === 'mayHaveRun' ? Started : Suspended
    if (hadRow !== true) return this.#lockOrInsert(session, branch, ifMissing).catch(explainMissingTable)
    // A lost row is not inserted, because `#finishTried` may have locked its gap already: see `#lockOrInsert`.
    const status = await this.#lock(session, branch).catch(explainMissingTable)
    if (status !== undefined && status !== Suspended) return status
    throw new NeedsOperator(
      'phase one has run, but has no row in tcc_fence_log: that was deleted, or the handler failed after a write beside its client'
    )
  }

  /**
   * Inserts before it locks. In the other order MySQL locks the gap of a missing row, and rollbacks of different
   * branches deadlock.
   */
  async #lockOrInsert(session: Session, branch: FencedBranch, status: number): Promise<number | undefined> {
    await session.query(this.#sql.insertIfAbsent, rowOf(branch, status))
    return this.#lock(session, branch)
  }

  /**
   * Locks the row until the end of the local transaction, and returns its status. The lock keeps other processes from
   * renewing a lease while it is shortened.
   */
  async #lock(session: Session, branch: FencedBranch): Promise<number | undefined> {
    const status = await this.#statusOf(session, branch)
    if (status === LEASED) await session.query(this.#sql.shorten, keyOf(branch))
    return status
  }

  async #statusOf(session: Session, branch: FencedBranch): Promise<number | undefined> {
    const [row] = await session.query(this.#sql.lock, keyOf(branch))
    return row && (Number(row[1]) ? LEASED : Number(row[0]))
  }

  async #update(session: Session, branch: FencedBranch, from: number, to: number): Promise<void> {
    await session.query(this.#sql.update, [to, ...keyOf(branch), from])
  }
}

/** @param status the status in which phase two has found the row */
function startingFrom(status: number, handler: PhaseTwoHandler): Handler<unknown> {
  return (client, queries) => handler(client, queries, status === Tried)
}

function explainMissingTable(cause: unknown): never {
  throw isMissingTable(cause) ? new NeedsOperator('the table tcc_fence_log was dropped', { cause }) : cause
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

function rolledBack({ xid, resourceId }: FencedBranch): SeataError {
  return new SeataError('SEATA_TRANSACTION_ENDED', `the coordinator has rolled ${resourceId} back`, { xid })
}

function tooLate({ xid, resourceId }: FencedBranch): SeataError {
  return new SeataError('SEATA_TRANSACTION_ENDED', `the transaction was rolled back before ${resourceId} could run`, {
    xid
  })
}
