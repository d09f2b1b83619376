// The fence: a row for each branch, written in the local transaction of its handlers. It makes repeated, early and late calls harmless.

import { NeedsOperator, SeataError } from '../../common/errors.ts'
import type { Branch, PhaseTwoResult } from '../../connection/resource.ts'
import type { Database, Dialect, Session } from '../../databases/database.ts'
import { findOwnTable, isDuplicateKey, isMissingTable } from '../../databases/own-tables.ts'
import { runHandler } from './handler-client.ts'
import { FENCE_TABLE, FenceStatus } from './table.ts'

const { Tried, Committed, RolledBack, Suspended, Started, Cancelled } = FenceStatus

export type FencedBranch = Pick<Branch, 'xid' | 'branchId' | 'resourceId'>
/** Gets the connection of the local transaction. */
export type Handler<T> = (client: unknown, session: Session) => T | PromiseLike<T>

/** How many old rows one local transaction deletes. */
export const CLEAN_BATCH = 200

const NOW = 'LOCALTIMESTAMP(3)'
const FINAL = `status IN (${Committed}, ${RolledBack}, ${Suspended}, ${Cancelled})`

function statementsOf(dialect: Dialect, table: string) {
  const isMysql = dialect === 'mysql'
  // MySQL may compare a text with a number as floating-point numbers, which cannot tell neighbouring ids apart.
  const id = `CAST(? AS ${isMysql ? 'SIGNED' : 'BIGINT'})`
  const row = `xid = ? AND branch_id = ${id}`
  const insert = `INSERT INTO ${table} (xid, branch_id, action_name, status, gmt_create, gmt_modified) VALUES (?, ${id}, ?, ?, ${NOW}, ${NOW})`
  const age = isMysql ? 'INTERVAL ? SECOND' : 'make_interval(secs => ?)'
  return {
    check: `SELECT xid, branch_id, action_name, status, gmt_create, gmt_modified FROM ${table} WHERE 1 = 0`,
    insert,
    insertIfAbsent: `${insert} ${isMysql ? 'ON DUPLICATE KEY UPDATE status = status' : 'ON CONFLICT DO NOTHING'}`,
    lock: `SELECT status FROM ${table} WHERE ${row} FOR UPDATE`,
    update: `UPDATE ${table} SET status = ?, gmt_modified = ${NOW} WHERE ${row}`,
    old: `SELECT xid, CONCAT(branch_id, '') FROM ${table} WHERE gmt_modified < ${NOW} - ${age} AND action_name = ? AND ${FINAL} ORDER BY gmt_modified LIMIT ${CLEAN_BATCH}`,
    delete: `DELETE FROM ${table} WHERE ${row} AND ${FINAL}`
  }
}

export class Fence {
  readonly #phaseOne: Database
  readonly #phaseTwo: Database
  #sql: ReturnType<typeof statementsOf>

  /** @param phaseTwo other connections to the same database. Requests may hold all of the first ones while they wait for phase two */
  constructor(phaseOne: Database, phaseTwo: Database) {
    this.#phaseOne = phaseOne
    this.#phaseTwo = phaseTwo
    this.#sql = statementsOf(phaseOne.dialect, FENCE_TABLE)
  }

  /** The connections that requests cannot use up. */
  get database(): Database {
    return this.#phaseTwo
  }

  /** Finds the table. Rejects with SEATA_FENCE_UNAVAILABLE if it cannot be read. */
  async check(): Promise<void> {
    const { dialect } = this.#phaseTwo
    try {
      await this.#phaseTwo.transaction(async (session) => {
        const table = dialect === 'postgres' ? await findOwnTable(session, FENCE_TABLE, 'current_user') : undefined
        this.#sql = statementsOf(dialect, table?.usable ?? FENCE_TABLE)
        await session.query(this.#sql.check)
      })
    } catch (cause) {
      const { code = '', message } = cause as NodeJS.ErrnoException
      const text = isMissingTable(cause)
        ? `the database has no table tcc_fence_log: create it with the SQL from "fastify-seata fence-sql ${dialect}" or fenceSql('${dialect}')`
        : `the table tcc_fence_log cannot be read: ${message || code}`
      throw new SeataError('SEATA_FENCE_UNAVAILABLE', text, { cause })
    }
  }

  /** Runs the handler, unless the rollback came first. If it fails, neither its work nor the row remains. */
  prepare<T>(branch: FencedBranch, handler: Handler<T>): Promise<T> {
    return this.#phaseOne.transaction(async (session) => {
      await this.#insert(session, branch, Tried)
      return this.#run(session, handler)
    })
  }

  /** For a handler that the database cannot undo. The row is committed first, so the rollback runs even if the handler fails or the process dies. */
  async prepareExternal<T>(branch: FencedBranch, handler: Handler<T>, onRow?: () => Promise<unknown>): Promise<T> {
    await this.#phaseOne.transaction((session) => this.#insert(session, branch, Started))
    await onRow?.()
    return this.#phaseOne.transaction(async (session) => {
      // The lock makes a rollback wait until the handler has ended.
      if ((await this.#lock(session, branch)) !== Started) throw tooLate(branch)
      await this.#update(session, branch, Tried)
      return this.#run(session, handler)
    })
  }

  /** After a failed prepare: true if it has certainly left nothing, and never will. An error alone does not show that, because a COMMIT may lose only its answer. */
  suspend(branch: FencedBranch): Promise<boolean> {
    return this.#phaseOne.transaction(async (session) => (await this.#lockOrSuspend(session, branch)) === Suspended)
  }

  commit(branch: FencedBranch, handler: Handler<unknown>): Promise<PhaseTwoResult | 'unprepared'> {
    return this.#phaseTwo.transaction(async (session) => {
      const status = await this.#lock(session, branch).catch(explainMissingTable)
      if (status === Committed || status === Cancelled) return 'done'
      if (status === undefined || status === Started || status === Suspended) return 'unprepared'
      if (status !== Tried) return 'needsOperator'
      await this.#update(session, branch, Committed)
      await this.#run(session, handler)
      return 'done'
    })
  }

  /**
   * Ends an unprepared branch of a committed transaction, and keeps a late prepare out.
   * @param hadRow whether phase one has reported its row. Undefined if it would not have
   */
  cancel(branch: FencedBranch, rollback: Handler<unknown>, hadRow: boolean | undefined): Promise<PhaseTwoResult> {
    return this.#phaseTwo.transaction(async (session) => {
      const status = await (hadRow === undefined
        ? this.#lock(session, branch)
        : this.#lockToUndo(session, branch, hadRow))
      if (status === Suspended) return 'done'
      if (status !== Started) return 'again'
      await this.#update(session, branch, Cancelled)
      await this.#run(session, rollback)
      return 'done'
    })
  }

  rollback(branch: FencedBranch, handler: Handler<unknown>, hadRow = false): Promise<PhaseTwoResult> {
    return this.#phaseTwo.transaction(async (session) => {
      const status = await this.#lockToUndo(session, branch, hadRow)
      if (status === RolledBack || status === Suspended || status === Cancelled) return 'done'
      // The clean-up has deleted the row just now.
      if (status === undefined) return 'again'
      if (status !== Tried && status !== Started) return 'needsOperator'
      await this.#update(session, branch, RolledBack)
      await this.#run(session, handler)
      return 'done'
    })
  }

  /** Deletes some rows of an action whose branches ended at least `age` ms ago. Resolves with whether there may be more. */
  clean(action: string, age: number): Promise<boolean> {
    return this.#phaseTwo.transaction(async (session) => {
      const keys = await session.query(this.#sql.old, [Math.ceil(age / 1000), action])
      // One by one: a DELETE of a range would lock the gaps between the rows, and wait for running branches.
      for (const key of keys) await session.query(this.#sql.delete, key.map(String))
      return keys.length === CLEAN_BATCH
    })
  }

  #run<T>(session: Session, handler: Handler<T>): Promise<T> {
    return runHandler((client) => handler(client, session), session.client, this.#phaseOne.dialect)
  }

  async #lockToUndo(session: Session, branch: FencedBranch, hadRow: boolean): Promise<number | undefined> {
    const status = await this.#lockOrSuspend(session, branch).catch(explainMissingTable)
    if (status !== Suspended || !hadRow) return status
    throw new NeedsOperator(
      'phase one has run, but has no row in tcc_fence_log: that was deleted, or the handler failed after a write beside its client'
    )
  }

  async #insert(session: Session, branch: FencedBranch, status: number): Promise<void> {
    try {
      await session.query(this.#sql.insert, [...keyOf(branch), branch.resourceId, status])
    } catch (error) {
      throw isDuplicateKey(error) ? tooLate(branch) : error
    }
  }

  /** Inserts before it locks. In the other order MySQL locks the gap of a missing row, and rollbacks of different branches deadlock. */
  async #lockOrSuspend(session: Session, branch: FencedBranch): Promise<number | undefined> {
    await session.query(this.#sql.insertIfAbsent, [...keyOf(branch), branch.resourceId, Suspended])
    return this.#lock(session, branch)
  }

  async #lock(session: Session, branch: FencedBranch): Promise<number | undefined> {
    const [row] = await session.query(this.#sql.lock, keyOf(branch))
    return row && Number(row[0])
  }

  async #update(session: Session, branch: FencedBranch, status: number): Promise<void> {
    await session.query(this.#sql.update, [status, ...keyOf(branch)])
  }
}

function explainMissingTable(cause: unknown): never {
  throw isMissingTable(cause) ? new NeedsOperator('the table tcc_fence_log was dropped', { cause }) : cause
}

function keyOf({ xid, branchId }: FencedBranch): string[] {
  return [xid, String(branchId)]
}

function tooLate({ xid, resourceId }: FencedBranch): SeataError {
  return new SeataError('SEATA_TRANSACTION_ENDED', `the transaction was rolled back before ${resourceId} could run`, {
    xid
  })
}
