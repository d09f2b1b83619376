// Phase one on a connection of `pg`. Our statements travel together with BEGIN and COMMIT, so a local transaction costs
// one more round trip.

import { SeataError } from '../../common/errors.ts'
import type { FoundTable } from '../../databases/own-tables.ts'
import { readSql } from '../../databases/sql/sql.ts'
import type { Send } from '../../wrapping/mode.ts'
import { UNDO_CONTEXT } from '../common/changes.ts'
import {
  type Capture,
  type Captured,
  type Check,
  cannotUndo,
  type Limits,
  notInstalled,
  type UndoRecord
} from '../common/engine.ts'
import { rollbackCameFirst, UndoStatus } from '../common/undo-log.ts'
import {
  AS_TEXT,
  changesOf,
  codeOf,
  explain,
  type Image,
  type PgClient,
  type PgTable,
  select,
  selectJson,
  tableOf
} from './images.ts'
import { REFUSED, startCapture } from './objects.ts'
import { PgReader } from './reader.ts'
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

/** Fails before the COMMIT if a table was written. */
const COMMIT_READ = `SELECT 1 / (coalesce(json_array_length(seata.take() -> 'tables'), 0) = 0)::int; COMMIT`
const DIVISION_BY_ZERO = '22012'
/** Like `seata.take`, without its search for changes that were not recorded. */
const withTables = (images: string) => `SELECT json_build_object('images', images, 'tables', ARRAY(
    SELECT seata.describe(id) FROM (SELECT DISTINCT (image ->> 0)::oid FROM json_array_elements(images) image) AS written (id)))
  FROM ${images} AS found (images)`
/** The limits of the trigger for final changes, which are never refused for their size. */
const UNLIMITED = { maxRows: 2 ** 31 - 1, maxBytes: Number.MAX_SAFE_INTEGER }
/** A missing function, table or schema. */
const MISSING_OBJECT = ['42883', '42P01', '3F000']

/** Takes the images of final changes, and begins to count anew. Beyond the limits, it leaves them and returns null. */
function takeFinal({ maxRows, maxBytes }: Limits): string {
  const isBulk = `(nullif(current_setting('seata.rows_left'), '')::int < ${UNLIMITED.maxRows - maxRows}
    OR nullif(current_setting('seata.bytes_left'), '')::bigint < ${UNLIMITED.maxBytes - maxBytes})`
  return `SELECT CASE WHEN ${isBulk} THEN NULL ELSE (${withTables('seata.take_images()')}) END;
    ${startCapture(UNLIMITED.maxRows, UNLIMITED.maxBytes)}`
}

/** Deletes the images, and returns only their tables. A standby refuses any statement that names `seata.images`. */
const TAKE_TABLES = `WITH taken AS (DELETE FROM seata.images RETURNING relation)
  SELECT coalesce(json_agg(seata.describe(relation)), '[]') FROM (SELECT DISTINCT relation FROM taken) AS written`
/** Reads the images since the last check, and leaves them for the undo log. The savepoint restores the settings. */
const READ_RECENT = `SAVEPOINT seata_check; SET LOCAL enable_seqscan = off; SET LOCAL jit = off; ${withTables(`(
    WITH RECURSIVE recent (place, age, image) AS (
      SELECT nullif(current_setting('seata.last_image'), '')::tid, 0, NULL::text[]
      UNION ALL SELECT previous, age + 1, ARRAY[relation::text, statement::text, old_row, new_row]
      FROM recent JOIN seata.images ON images.ctid = place
      WHERE place::text IS DISTINCT FROM current_setting('seata.last_checked', true))
    SELECT coalesce(json_agg(image ORDER BY age), '[]') FROM recent WHERE age > 0)`)};
  ROLLBACK TO seata_check; RELEASE seata_check; SELECT set_config('seata.last_checked', current_setting('seata.last_image'), true)`
const FAIL = `DO $$ BEGIN RAISE 'the last statement has failed its check of global locks' USING ERRCODE = '${REFUSED}'; END $$`

export class PgCapture implements Capture {
  readonly reader: PgReader
  readonly #client: CapturedClient
  readonly #options: CaptureOptions
  #hasSentDdl = false
  #isFinal = false
  /**
   * The name under which the current role may write the undo log. The application may change roles in each local
   * transaction.
   */
  #undoLog = ''

  constructor(client: CapturedClient, options: CaptureOptions) {
    this.reader = new PgReader(client)
    this.#client = client
    this.#options = options
  }

  async begin(isFinal: boolean, sql = 'BEGIN'): Promise<unknown> {
    const { maxRows, maxBytes } = isFinal ? UNLIMITED : this.#options.limits
    this.#hasSentDdl = false
    this.#isFinal = isFinal
    const unguarded = isFinal ? '; SET LOCAL seata.committing = on' : ''
    // The line break ends any comment at the end of the user's statement.
    return [await this.#client.query(`${sql}\n; ${startCapture(maxRows, maxBytes)}${unguarded}`)].flat()[0]
  }

  async read(send: Send, sql: string): Promise<{ result: unknown } | undefined> {
    await this.begin(false)
    const result = await this.send(send, sql)
    try {
      await this.#client.query(COMMIT_READ)
      return { result }
    } catch (error) {
      if (codeOf(error) !== DIVISION_BY_ZERO) explain(error)
      await this.rollback()
      return undefined
    }
  }

  send(send: Send, sql: string): Promise<unknown> {
    this.#hasSentDdl ||= readSql(sql, 'postgres').statements.some((statement) => DDL.test(statement))
    return send().catch(explain)
  }

  async sendChecked(send: Send, sql: string, check: Check): Promise<unknown> {
    const result = await this.send(send, sql)
    try {
      await check(await this.#recorded(this.#isFinal ? takeFinal(this.#options.limits) : READ_RECENT))
      return result
    } catch (error) {
      await this.#client.query(FAIL).catch(() => {})
      throw error
    }
  }

  /** @param text its first row describes the changes */
  async #recorded(text: string): Promise<Captured> {
    const results = [await this.#client.query({ text, rowMode: 'array', types: AS_TEXT }).catch(explainTake)].flat()
    const json = results.find(({ rows }) => rows.length > 0)!.rows[0]![0]
    if (!json) return { ...NOTHING, unrecorded: recordedIn(await selectJson(this.#client, TAKE_TABLES), []).tables }
    const { tables, images } = JSON.parse(json)
    return recordedIn(tables, images)
  }

  async take(): Promise<Captured> {
    if (this.#isFinal) return this.#recorded(`SET CONSTRAINTS ALL IMMEDIATE; ${takeFinal(this.#options.limits)}`)
    const { stored, view = stored } = this.#options.undoLog()
    const sql = `SELECT seata.take(), has_table_privilege(to_regclass(${this.#client.escapeLiteral(stored)}), 'INSERT')`
    const [[json, mayInsert] = []] = await select(this.#client, sql).catch(explainTake)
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

function explainTake(cause: unknown): never {
  if (MISSING_OBJECT.includes(codeOf(cause)) && /\bseata\b/.test((cause as Error).message))
    throw notInstalled('the database is no longer prepared for automatic rollback')
  if (codeOf(cause) !== IN_FAILED_TRANSACTION) return explain(cause)
  const text = 'the local transaction is rolled back, because a statement in it had failed'
  throw new SeataError('SEATA_LOCAL_TRANSACTION_LOST', text, { cause })
}

/** Leaves out the tables that a migration has dropped after writing to them, or whose key it has dropped. */
function recordedIn(described: readonly (PgTable | null)[], images: readonly Image[]): Captured {
  const tables = described.flatMap((table) => (table?.key.length ? tableOf(table) : []))
  const relations = new Set(tables.map(({ relation }) => relation))
  return {
    tables,
    changes: changesOf(
      images.filter(([relation]) => relations.has(relation)),
      tables
    )
  }
}
