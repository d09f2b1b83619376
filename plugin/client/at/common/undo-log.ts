// The table `undo_log` in phase two. It is the one of Java's client, so services in both languages can share it.

import { randomBytes } from 'node:crypto'
import { SeataError } from '../../common/errors.ts'
import type { Dialect, Queries, Session } from '../../databases/database.ts'
import { UNDO_CONTEXT, WITH_NEEDS } from './changes.ts'

export const UndoStatus = {
  Changes: 0,
  /** A marker that says that the rollback came first. It makes a late local commit fail on the unique key. */
  Guard: 1
} as const

export interface LoggedBranch {
  readonly xid: string
  readonly branchId: bigint
}

export interface UndoRow {
  readonly branchId: bigint
  readonly status: number
  readonly context: string
  readonly changes: Buffer
}

/** A resource id. `shown` lacks any login that the id contains. */
export interface ResourceRecord {
  readonly digest: string
  readonly shown: string
}

/** The key of the row whose `context` is the id of the log. Its date keeps Java's client from deleting it. */
const ID_ROW = { xid: 'fastify-seata', branchId: 0n }
/** The key of the row with the resource id. Its `context` is the digest, and its `rollback_info` the shown text. */
const RESOURCE_ROW = { xid: 'fastify-seata', branchId: -1n }
const NEVER_OLD = "'9999-01-01'"

/** How many rows one statement deletes or lists. */
export const BATCH = 200

export function rollbackCameFirst(xid: string, cause: unknown): SeataError {
  return new SeataError('SEATA_TRANSACTION_ENDED', `${xid} was rolled back before the local commit`, { xid, cause })
}

export function resourceRemovalSql(table: string): string {
  return `DELETE FROM ${table} WHERE xid = '${RESOURCE_ROW.xid}' AND branch_id = ${RESOURCE_ROW.branchId}`
}

export class UndoLog {
  readonly #table: string
  readonly #isMysql: boolean
  /**
   * The SQL for a branch id as a parameter. Without the cast, MySQL may compare a text with a number as floating-point
   * numbers, which cannot tell neighbouring ids apart.
   */
  readonly #id: string
  /** The SQL for bytes that a parameter has as base64. */
  readonly #bytes: string

  constructor(table: string, dialect: Dialect) {
    this.#table = table
    this.#isMysql = dialect === 'mysql'
    this.#id = `CAST(? AS ${this.#isMysql ? 'SIGNED' : 'BIGINT'})`
    this.#bytes = this.#isMysql ? 'FROM_BASE64(?)' : "decode(?, 'base64')"
  }

  /** Tries each kind of write, without changing a row. */
  async checkPrivileges(session: Session): Promise<void> {
    const table = this.#table
    try {
      for (const sql of [
        `INSERT INTO ${table} SELECT * FROM ${table}`,
        `UPDATE ${table} SET xid = xid`,
        `DELETE FROM ${table}`
      ])
        await session.query(`${sql} WHERE 1 = 0`)
    } catch (cause) {
      throw new SeataError(
        'SEATA_AT_UNAVAILABLE',
        `${(cause as Error).message}: grant SELECT, INSERT, UPDATE and DELETE on ${table}`,
        { cause }
      )
    }
  }

  /** Reads the id of the undo log, or creates one. A table that was emptied or created again gets another id. */
  async id(session: Session): Promise<string> {
    const select = `SELECT context FROM ${this.#table} WHERE xid = ? AND branch_id = ${this.#id}`
    const read = async () => (await session.query(select, keyOf(ID_ROW)))[0]?.[0]
    const found = await read()
    if (!found) await this.#insertGuard(session, ID_ROW, `id=${randomBytes(8).toString('hex')}`, NEVER_OLD)
    return String(found ?? (await read()))
  }

  /** The resource id that the first service has recorded. */
  async resource(session: Session): Promise<ResourceRecord | undefined> {
    const [row] = await this.#read(session, `xid = ? AND branch_id = ${this.#id}`, keyOf(RESOURCE_ROW))
    return row && { digest: row.context, shown: row.changes.toString() }
  }

  /** MySQL lets administrators write to a replica, but such a row would stop its replication. */
  async isReadOnly(session: Session): Promise<boolean> {
    const condition = this.#isMysql
      ? 'FROM DUAL WHERE @@read_only'
      : "WHERE current_setting('transaction_read_only')::bool"
    return (await session.query(`SELECT 1 ${condition}`)).length > 0
  }

  /** Records the resource id, unless one is recorded. */
  async offerResource(session: Session, { digest, shown }: ResourceRecord): Promise<void> {
    await this.#insertGuard(session, RESOURCE_ROW, digest, NEVER_OLD, shown)
  }

  async #insertGuard(
    session: Session,
    branch: LoggedBranch,
    context: string,
    created: string,
    info = '{}'
  ): Promise<void> {
    const ifAbsent = this.#isMysql ? 'ON DUPLICATE KEY UPDATE log_status = log_status' : 'ON CONFLICT DO NOTHING'
    await session.query(
      `INSERT INTO ${this.#table} (xid, branch_id, context, rollback_info, log_status, log_created, log_modified)
       VALUES (?, ${this.#id}, ?, ${this.#bytes}, ${UndoStatus.Guard}, ${created}, LOCALTIMESTAMP) ${ifAbsent}`,
      [...keyOf(branch), context, Buffer.from(info).toString('base64')]
    )
  }

  /**
   * Inserts a guard row if the branch has no row, and then locks the row. The insert waits for a local commit that is
   * under way, and keeps MySQL from locking a gap.
   */
  async lockOrGuard(session: Session, branch: LoggedBranch): Promise<UndoRow | undefined> {
    await this.#insertGuard(session, branch, UNDO_CONTEXT, 'LOCALTIMESTAMP')
    return (await this.#read(session, `xid = ? AND branch_id = ${this.#id} FOR UPDATE`, keyOf(branch)))[0]
  }

  /** The records of the transaction's other branches that are not undone yet. */
  lockOthers(session: Session, branch: LoggedBranch): Promise<UndoRow[]> {
    return this.#read(
      session,
      `xid = ? AND branch_id <> ${this.#id} AND log_status = ${UndoStatus.Changes} FOR UPDATE`,
      keyOf(branch)
    )
  }

  /** The records that have `needs`. */
  withNeeds(reader: Pick<Queries, 'query'>): Promise<UndoRow[]> {
    const hasNeeds = `SUBSTR(rollback_info, 1, ${WITH_NEEDS.length}) = '${WITH_NEEDS}'`
    return this.#read(reader, `log_status = ${UndoStatus.Changes} AND ${hasNeeds}`, [])
  }

  /** The records that phase two has neither undone nor deleted, including those of Java services. */
  open(reader: Pick<Queries, 'query'>): Promise<UndoRow[]> {
    return this.#read(reader, `log_status = ${UndoStatus.Changes}`, [])
  }

  async #read(session: Pick<Queries, 'query'>, condition: string, values: string[]): Promise<UndoRow[]> {
    // The application may have replaced the parser of pg for bytea.
    const changes = this.#isMysql ? 'rollback_info' : "encode(rollback_info, 'base64')"
    const sql = `SELECT CONCAT(branch_id, ''), log_status, context, ${changes} FROM ${this.#table} WHERE ${condition}`
    return (await session.query(sql, values)).map(([id, status, context, bytes]) => ({
      branchId: BigInt(String(id)),
      status: Number(status),
      context: String(context),
      changes: this.#isMysql ? (bytes as Buffer) : Buffer.from(String(bytes), 'base64')
    }))
  }

  async replace(session: Session, branch: LoggedBranch, changes: Buffer): Promise<void> {
    await session.query(
      `UPDATE ${this.#table} SET rollback_info = ${this.#bytes} WHERE xid = ? AND branch_id = ${this.#id}`,
      [changes.toString('base64'), ...keyOf(branch)]
    )
  }

  async delete(session: Session, branches: readonly LoggedBranch[], ending = ''): Promise<void> {
    const rows = branches.map(() => `(xid = ? AND branch_id = ${this.#id})`).join(' OR ')
    await session.query(`DELETE FROM ${this.#table} WHERE ${rows} ${ending}`, branches.flatMap(keyOf))
  }

  /** Lists a batch of our rows that are older than `age` ms, ordered by XID, beginning after the XID `after`. */
  async old(session: Session, age: number, after: string): Promise<(LoggedBranch & { status: number })[]> {
    const interval = this.#isMysql ? 'INTERVAL ? SECOND' : 'make_interval(secs => ?)'
    const rows = await session.query(
      `SELECT xid, CONCAT(branch_id, ''), log_status FROM ${this.#table}
       WHERE xid > ? AND context = '${UNDO_CONTEXT}' AND log_created < LOCALTIMESTAMP - ${interval} ORDER BY xid LIMIT ${BATCH}`,
      [after, Math.ceil(age / 1000)]
    )
    return rows.map(([xid, id, status]) => ({ xid: String(xid), branchId: BigInt(String(id)), status: Number(status) }))
  }
}

function keyOf({ xid, branchId }: LoggedBranch): string[] {
  return [xid, String(branchId)]
}
