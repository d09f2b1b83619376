// Phase one on a connection of `pg`. Our statements travel together with BEGIN and COMMIT, so a local transaction costs one more round trip.
import { SeataError } from '../../common/errors.ts'
import type { FoundTable } from '../../databases/own-tables.ts'
import { statementsOf } from '../../databases/statements.ts'
import { UNDO_CONTEXT } from '../common/changes.ts'
import { type Capture, type Captured, cannotUndo, type Limits, type Send, type UndoRecord } from '../common/engine.ts'
import { rollbackCameFirst, UndoStatus } from '../common/undo-log.ts'
import { changesOf, codeOf, explain, type Image, type PgClient, type PgTable, select, tableOf } from './images.ts'
import { startCapture } from './objects.ts'
import { tryUndo } from './trial.ts'

export interface CapturedClient extends PgClient {
  escapeLiteral(text: string): string
  end(): Promise<void>
}

export interface CaptureOptions {
  readonly limits: Limits
  undoLog(): FoundTable
  /** Adds the problems that depend on more than one table's description. */
  judge(tables: readonly PgTable[]): PgTable[]
}

const NOTHING: Captured = { changes: [], tables: [] }
const UNIQUE_VIOLATION = '23505'
const IN_FAILED_TRANSACTION = '25P02'
/** Violated constraints, serialization failures, deadlocks, and our own refusals. */
const ROLLED_BACK = /^(23|40(?!003)|SEATA_CANNOT_UNDO)/
/** `seata.take` finds DDL by its locks. Functions, types and privileges are changed without one. */
const DDL = /^(create(?! (or replace |global |local )?temp)|alter|drop|grant|revoke|comment)\b/i

export class PgCapture implements Capture {
  readonly #client: CapturedClient
  readonly #options: CaptureOptions
  #hasSentDdl = false
  /** The name under which the current role may write the undo log. The application may change roles in each local transaction. */
  #undoLog = ''

  constructor(client: CapturedClient, options: CaptureOptions) {
    this.#client = client
    this.#options = options
  }

  async begin(sql = 'BEGIN'): Promise<unknown> {
    const { maxRows, maxBytes } = this.#options.limits
    this.#hasSentDdl = false
    // The line break ends a comment.
    return [await this.#client.query(`${sql}\n; ${startCapture(maxRows, maxBytes)}`)].flat()[0]
  }

  send(send: Send, sql: string): Promise<unknown> {
    this.#hasSentDdl ||= statementsOf(sql, 'postgres').some((statement) => DDL.test(statement))
    return send().catch(explain)
  }

  async take(): Promise<Captured> {
    const { stored, view = stored } = this.#options.undoLog()
    const sql = `SELECT seata.take(), has_table_privilege(to_regclass(${this.#client.escapeLiteral(stored)}), 'INSERT')`
    const [[json, mayInsert] = []] = await select(this.#client, sql).catch((cause) => {
      if (codeOf(cause) !== IN_FAILED_TRANSACTION) return explain(cause)
      const text = 'the local transaction is rolled back, because a statement in it had failed'
      throw new SeataError('SEATA_LOCAL_TRANSACTION_LOST', text, { cause })
    })
    if (!json) return NOTHING
    const taken: { tables: PgTable[]; images: Image[] } = JSON.parse(json)
    this.#undoLog = mayInsert === 't' ? stored : view
    if (this.#hasSentDdl) throw cannotUndo('the schema', 'DDL is not recorded')
    const tables = this.#options.judge(taken.tables.map(tableOf))
    const changes = changesOf(taken.images, tables)
    await tryUndo(this.#client, changes, tables)
    return { tables, changes }
  }

  async commit(record?: UndoRecord): Promise<unknown> {
    const client = this.#client
    if (!record) return client.query('COMMIT').catch(explain)
    const { xid, branchId, changes } = record
    const insert = `INSERT INTO ${this.#undoLog} (xid, branch_id, context, rollback_info, log_status, log_created, log_modified)
      VALUES (${client.escapeLiteral(xid)}, ${branchId}, '${UNDO_CONTEXT}', decode('${changes.toString('base64')}', 'base64'), ${UndoStatus.Changes}, LOCALTIMESTAMP, LOCALTIMESTAMP)`
    const results = await client.query(`${insert}; COMMIT`).catch((cause) => {
      if (codeOf(cause) === UNIQUE_VIOLATION) throw rollbackCameFirst(xid, cause)
      return explain(cause)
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
