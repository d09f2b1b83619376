// Phase one on a connection of `pg`. Our statements travel together with BEGIN and COMMIT, so a local transaction costs one more round trip.
import { SeataError } from '../../common/errors.ts'
import { UNDO_CONTEXT } from '../common/changes.ts'
import type { Capture, Captured, Limits, Send, UndoRecord } from '../common/engine.ts'
import { rollbackCameFirst, UndoStatus } from '../common/undo-log.ts'
import { changesOf, codeOf, explain, type Image, type PgClient, type PgTable, selectJson, tableOf } from './images.ts'
import { startCapture } from './objects.ts'

export interface CapturedClient extends PgClient {
  escapeLiteral(text: string): string
  end(): Promise<void>
}

export interface CaptureOptions {
  readonly limits: Limits
  /** The name of `undo_log` in SQL. */
  undoLog(): string
  /** Adds the problems that depend on more than one table's description. */
  judge(tables: readonly PgTable[]): PgTable[]
}

const NOTHING: Captured = { changes: [], tables: [] }
const UNIQUE_VIOLATION = '23505'
const IN_FAILED_TRANSACTION = '25P02'
/** Violated constraints, serialization failures and deadlocks. */
const ROLLED_BACK = /^(23|40(?!003))/

export class PgCapture implements Capture {
  readonly #client: CapturedClient
  readonly #options: CaptureOptions

  constructor(client: CapturedClient, options: CaptureOptions) {
    this.#client = client
    this.#options = options
  }

  async begin(sql = 'BEGIN'): Promise<unknown> {
    const { maxRows, maxBytes } = this.#options.limits
    // The line break ends a comment.
    return [await this.#client.query(`${sql}\n; ${startCapture(maxRows, maxBytes)}`)].flat()[0]
  }

  send(send: Send): Promise<unknown> {
    return send().catch(explain)
  }

  async take(): Promise<Captured> {
    type Taken = { tables: PgTable[]; images: Image[] } | null
    const taken = await selectJson<Taken>(this.#client, 'SELECT seata.take()').catch((cause) => {
      if (codeOf(cause) !== IN_FAILED_TRANSACTION) return explain(cause)
      const text = 'the local transaction is rolled back, because a statement in it had failed'
      throw new SeataError('SEATA_LOCAL_TRANSACTION_LOST', text, { cause })
    })
    if (!taken) return NOTHING
    const tables = this.#options.judge(taken.tables.map(tableOf))
    return { tables, changes: changesOf(taken.images, tables) }
  }

  async commit(record?: UndoRecord): Promise<unknown> {
    const client = this.#client
    if (!record) return client.query('COMMIT')
    const { xid, branchId, changes } = record
    const insert = `INSERT INTO ${this.#options.undoLog()} (xid, branch_id, context, rollback_info, log_status, log_created, log_modified)
      VALUES (${client.escapeLiteral(xid)}, ${branchId}, '${UNDO_CONTEXT}', decode('${changes.toString('base64')}', 'base64'), ${UndoStatus.Changes}, LOCALTIMESTAMP, LOCALTIMESTAMP)`
    const results = await client.query(`${insert}; COMMIT`).catch((cause) => {
      throw codeOf(cause) === UNIQUE_VIOLATION ? rollbackCameFirst(xid, cause) : cause
    })
    return [results].flat()[1]
  }

  isRolledBack(error: unknown): boolean {
    return ROLLED_BACK.test(codeOf(error))
  }

  rollback(): Promise<unknown> {
    return this.#client.query('ROLLBACK').catch((error) => {
      void this.#client.end()
      throw error
    })
  }
}
