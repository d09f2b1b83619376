// The fence: a row for each branch, written in the local transaction of its handlers. It makes repeated, early and late calls harmless.

import { SeataError } from '../../common/errors.ts'
import type { Branch, PhaseTwoResult } from '../../connection/resource.ts'
import type { Database, Dialect, Session } from '../../databases/database.ts'
import { handlerClient } from './handler-client.ts'
import { FenceStatus } from './table.ts'

const { Tried, Committed, RolledBack, Suspended, Started } = FenceStatus

export type FencedBranch = Pick<Branch, 'xid' | 'branchId' | 'resourceId'>
/** Gets the connection of the local transaction. */
export type Handler<T> = (client: unknown) => T | PromiseLike<T>

/** How many old rows one local transaction deletes. */
export const CLEAN_BATCH = 200

const NOW = 'LOCALTIMESTAMP(3)'
const FINAL = `status IN (${Committed}, ${RolledBack}, ${Suspended})`

function statementsOf(dialect: Dialect) {
  const isMysql = dialect === 'mysql'
  // MySQL may compare a text with a number as floating-point numbers, which cannot tell neighbouring ids apart.
  const id = `CAST(? AS ${isMysql ? 'SIGNED' : 'BIGINT'})`
  const row = `xid = ? AND branch_id = ${id}`
  const insert = `INSERT INTO tcc_fence_log (xid, branch_id, action_name, status, gmt_create, gmt_modified) VALUES (?, ${id}, ?, ?, ${NOW}, ${NOW})`
  const age = isMysql ? 'INTERVAL ? SECOND' : 'make_interval(secs => ?)'
  return {
    check: 'SELECT xid, branch_id, action_name, status, gmt_create, gmt_modified FROM tcc_fence_log WHERE 1 = 0',
    insert,
    insertIfAbsent: `${insert} ${isMysql ? 'ON DUPLICATE KEY UPDATE status = status' : 'ON CONFLICT DO NOTHING'}`,
    lock: `SELECT status FROM tcc_fence_log WHERE ${row} FOR UPDATE`,
    update: `UPDATE tcc_fence_log SET status = ?, gmt_modified = ${NOW} WHERE ${row}`,
    old: `SELECT xid, CONCAT(branch_id, '') FROM tcc_fence_log WHERE gmt_modified < ${NOW} - ${age} AND action_name = ? AND ${FINAL} ORDER BY gmt_modified LIMIT ${CLEAN_BATCH}`,
    delete: `DELETE FROM tcc_fence_log WHERE ${row} AND ${FINAL}`
  }
}

const DUPLICATE_KEY = ['23505', 'ER_DUP_ENTRY']
const NO_SUCH_TABLE = ['42P01', 'ER_NO_SUCH_TABLE']

export class Fence {
  readonly #phaseOne: Database
  readonly #phaseTwo: Database
  readonly #sql: ReturnType<typeof statementsOf>

  /** @param phaseTwo other connections to the same database. Requests may hold all of the first ones while they wait for phase two */
  constructor(phaseOne: Database, phaseTwo: Database) {
    this.#phaseOne = phaseOne
    this.#phaseTwo = phaseTwo
    this.#sql = statementsOf(phaseOne.dialect)
  }

  /** Rejects with SEATA_FENCE_UNAVAILABLE if the table cannot be read. */
  async check(): Promise<void> {
    try {
      await this.#phaseTwo.transaction((session) => session.query(this.#sql.check))
    } catch (cause) {
      const { dialect } = this.#phaseTwo
      const { code = '', message } = cause as NodeJS.ErrnoException
      const text = NO_SUCH_TABLE.includes(code)
        ? `the database has no table tcc_fence_log: create it with the SQL from "fastify-seata fence-sql ${dialect}" or fenceSql('${dialect}')`
        : `the table tcc_fence_log cannot be read: ${message || code}`
      throw new SeataError('SEATA_FENCE_UNAVAILABLE', text, { cause })
    }
  }

  /** Runs the handler, unless the rollback came first. If it fails, neither its work nor the row remains. */
  prepare<T>(branch: FencedBranch, handler: Handler<T>): Promise<T> {
    return this.#phaseOne.transaction(async (session) => {
      await this.#insert(session, branch, Tried)
      return handler(handlerClient(session.client, this.#phaseOne.dialect))
    })
  }

  /** For a handler that the database cannot undo. The row is committed first, so the rollback runs even if the handler fails or the process dies. */
  async prepareExternal<T>(branch: FencedBranch, handler: Handler<T>): Promise<T> {
    await this.#phaseOne.transaction((session) => this.#insert(session, branch, Started))
    return this.#phaseOne.transaction(async (session) => {
      // The lock makes a rollback wait until the handler has ended.
      if ((await this.#lock(session, branch)) !== Started) throw tooLate(branch)
      await this.#update(session, branch, Tried)
      return handler(handlerClient(session.client, this.#phaseOne.dialect))
    })
  }

  /** After a failed prepare: true if it has certainly left nothing, and never will. An error alone does not show that, because a COMMIT may lose only its answer. */
  suspend(branch: FencedBranch): Promise<boolean> {
    return this.#phaseOne.transaction(async (session) => (await this.#lockOrSuspend(session, branch)) === Suspended)
  }

  commit(branch: FencedBranch, handler: Handler<unknown>): Promise<PhaseTwoResult> {
    return this.#phaseTwo.transaction(async (session) => {
      const status = await this.#lock(session, branch)
      if (status === Committed) return 'done'
      // The prepare may still be running.
      if (status === undefined || status === Started) return 'again'
      if (status !== Tried) return 'needsOperator'
      await this.#update(session, branch, Committed)
      await handler(handlerClient(session.client, this.#phaseOne.dialect))
      return 'done'
    })
  }

  rollback(branch: FencedBranch, handler: Handler<unknown>): Promise<PhaseTwoResult> {
    return this.#phaseTwo.transaction(async (session) => {
      const status = await this.#lockOrSuspend(session, branch)
      if (status === RolledBack || status === Suspended) return 'done'
      // The clean-up has deleted the row just now.
      if (status === undefined) return 'again'
      if (status !== Tried && status !== Started) return 'needsOperator'
      await this.#update(session, branch, RolledBack)
      await handler(handlerClient(session.client, this.#phaseOne.dialect))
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

  async #insert(session: Session, branch: FencedBranch, status: number): Promise<void> {
    try {
      await session.query(this.#sql.insert, [...keyOf(branch), branch.resourceId, status])
    } catch (error) {
      throw DUPLICATE_KEY.includes((error as NodeJS.ErrnoException).code ?? '') ? tooLate(branch) : error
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

function keyOf({ xid, branchId }: FencedBranch): string[] {
  return [xid, String(branchId)]
}

function tooLate({ xid, resourceId }: FencedBranch): SeataError {
  return new SeataError('SEATA_TRANSACTION_ENDED', `the transaction was rolled back before ${resourceId} could run`, {
    xid
  })
}
