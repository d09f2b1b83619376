// Phase one on a connection of `mysql2`. The local transaction is an XA transaction with one phase, in which the server
// refuses all implicit commits.

import { randomUUID } from 'node:crypto'
import { hasCode, SeataError } from '../../common/errors.ts'
import { errnoOf, type Queryable, query, quoted, type Rows, textLiteral } from '../../databases/mysql-driver.ts'
import { readSql } from '../../databases/sql/sql.ts'
import { type Send, unsupported } from '../../wrapping/mode.ts'
import type { Change } from '../common/changes.ts'
import {
  type Capture,
  type Captured,
  type Check,
  cannotUndo,
  type Limits,
  notInstalled,
  type Reader,
  type UndoRecord,
  Unrecordable
} from '../common/engine.ts'
import { rollbackCameFirst } from '../common/undo-log.ts'
import { type Catalog, type MysqlTable, pathOf } from './catalog.ts'
import {
  asksForDiagnostics,
  type Diagnostics,
  diagnosticsIn,
  diagnosticsOf,
  readDiagnostics,
  withDiagnostics
} from './diagnostics.ts'
import { hasWrongCascades, outdatedTables, reachableTables } from './final-changes.ts'
import { keepingInsertId, setsInsertId } from './insert-id.ts'
import { type Names, namesIn, noNames } from './names.ts'
import { LOG, REFUSED, STOP_CAPTURE, startCapture, TAKE } from './objects.ts'
import { imagesBetween } from './recent-images.ts'
import { checkChanges, checkNames, firstTable } from './refusals.ts'
import { rowOf } from './values.ts'
import type { CatalogWatch } from './watch.ts'

export interface CapturedConnection extends Queryable {
  /** The status flags after the last statement. Older versions of the driver lack this field. */
  readonly serverStatus?: number
  destroy(): void
}

interface Header {
  readonly serverStatus: number
  readonly warningStatus: number
}

/** Bits of `serverStatus`. */
const IN_TRANSACTION = 1
const AUTOCOMMIT = 2
const NO_BACKSLASH_ESCAPES = 512

const NO_SUCH_COLUMN = 1054
const DUPLICATE_KEY = 1062
const NO_SUCH_TABLE = 1146
const DEADLOCK = 1213
const PACKET_OVERFLOW = 1301
const NO_SUCH_PROCEDURE = 1305
const NO_SUCH_SAVEPOINT = 1305
const NO_SUCH_XA = 1397
const WRONG_XA_STATE = 1399
const OTHER_TRANSACTION_OPEN = 1400
const TABLE_IN_USE = 1442
const TRANSACTION_IN_PROGRESS = 1568
const READ_ONLY_TRANSACTION = 1792
/** XA_RBROLLBACK, XA_RBTIMEOUT and XA_RBDEADLOCK. */
const XA_ROLLED_BACK = [1402, 1613, 1614]
/** Our triggers cause these if they are outdated, or cannot follow the statement. */
const TRIGGER_FAILURES = [NO_SUCH_COLUMN, NO_SUCH_TABLE, TABLE_IN_USE, PACKET_OVERFLOW]
/** The bytes of a packet that are reserved for the SQL around the images. */
const PACKET_RESERVE = 65_536

interface Local {
  /** A random number. It names the XA transaction, and its rows in seata_images. */
  readonly id: string
  readonly isFinal: boolean
  /** It is for a single statement. */
  readonly isAlone: boolean
  /** It is only a savepoint in a transaction that the application has begun without BEGIN, and will end itself. */
  isNested?: boolean
  /** The names in the last statement, if the triggers are off since then. */
  unrecorded?: Names | undefined
  /** The names that occur in its statements so far. */
  readonly names: Names
  /** How many of its images need no further check. */
  checked: number
  /** The error with which the server has rolled it back. */
  lostBy?: unknown
}

export class MysqlCapture implements Capture {
  readonly #connection: CapturedConnection
  readonly #watch: CatalogWatch
  readonly #limits: Limits
  #local: Local | undefined
  #statusAtBegin = 0
  /** The diagnostics of the application's last statement, if our own have overwritten them in the session. */
  #diagnostics: Diagnostics | undefined

  constructor(connection: CapturedConnection, watch: CatalogWatch, limits: Limits) {
    this.#connection = connection
    this.#watch = watch
    this.#limits = limits
  }

  get reader(): Reader {
    return this.#watch.reader
  }

  async begin(isFinal: boolean, sql = ''): Promise<unknown> {
    await this.#watch.connect()
    const id = String(BigInt(`0x${randomUUID().replaceAll('-', '').slice(-15)}`))
    const access = /\bread\s+(only|write)\b/i.exec(sql)
    if (access) await this.#run(`SET TRANSACTION ${access[0]}`)
    if (sql) this.#diagnostics = undefined
    const local: Local = (this.#local = { id, isFinal, isAlone: !sql, names: noNames(), checked: 0 })
    const mayNest = isFinal && local.isAlone
    const start = startCapture(id, this.#limits.maxRows, this.#maxBytes)
    const header = await this.#run(`XA START 'seata${id}'`, start).catch((error) => {
      if (!(errnoOf(error) === OTHER_TRANSACTION_OPEN || (mayNest && errnoOf(error) === WRONG_XA_STATE))) throw error
      this.#local = undefined
      if (!mayNest) throw busy()
    })
    if (!header) return this.#nest(local, start)
    this.#statusAtBegin = header.serverStatus
    // Without BEGIN, we would commit each statement at once, although the application expects to commit them itself.
    if (!sql && !(header.serverStatus & AUTOCOMMIT)) {
      if (!mayNest) throw unsupported('with autocommit = 0, begin each local transaction explicitly')
      await this.rollback()
      return this.#nest(local, start)
    }
    if (/\bconsistent\s+snapshot\b/i.test(sql)) await this.#run('SELECT 1 FROM undo_log LIMIT 1')
    return [header]
  }

  async #nest(local: Local, start: string): Promise<void> {
    const { serverStatus } = await this.#run('SAVEPOINT seata_check')
    // Under LOCK TABLES, a statement would commit before its check.
    if (serverStatus & AUTOCOMMIT && !(serverStatus & IN_TRANSACTION)) throw busy()
    this.#local = { ...local, isNested: true }
    this.#statusAtBegin = serverStatus
    await this.#run(start)
  }

  /**
   * In a read-only transaction, the server refuses a write before it runs. START TRANSACTION is avoided, because it
   * would commit a local transaction that began outside the global one.
   */
  async read(send: Send): Promise<{ result: unknown } | undefined> {
    this.#diagnostics = undefined
    const header = await this.#run('SET TRANSACTION READ ONLY').catch((error) => {
      if (errnoOf(error) !== TRANSACTION_IN_PROGRESS) throw error
    })
    if (!header) return undefined
    try {
      return header.serverStatus & AUTOCOMMIT ? { result: await send() } : undefined
    } catch (error) {
      if (errnoOf(error) !== READ_ONLY_TRANSACTION) throw error
      return undefined
    } finally {
      // A query without tables would leave the setting to the next statement.
      await this.#run('COMMIT AND NO CHAIN NO RELEASE').catch(() => this.#connection.destroy())
    }
  }

  editFor(sql: string): ((sql: string) => string) | undefined {
    const diagnostics = (this.#diagnostics = asksForDiagnostics(sql) ? this.#diagnostics : undefined)
    return diagnostics && ((text) => withDiagnostics(text, diagnostics))
  }

  sendPlain(send: Send, sql: string): Promise<unknown> {
    const edit = this.editFor(sql)
    if (!setsInsertId(sql)) return send(edit)
    return keepingInsertId(this.#connection, sql, () => this.#keepingDiagnostics(send(edit)))
  }

  async send(send: Send, sql: string, isRecorded = true): Promise<unknown> {
    const { isFinal, isAlone } = this.#alive()
    return keepingInsertId(this.#connection, sql, () =>
      isFinal && isAlone
        ? this.#keepingDiagnostics(this.#send(send, sql, isRecorded, true))
        : this.#send(send, sql, isRecorded, false)
    )
  }

  async #keepingDiagnostics(running: Promise<unknown>): Promise<unknown> {
    const result = await running
    this.#diagnostics = diagnosticsIn(result) ?? (await readDiagnostics(this.#connection, result))[0]
    return result
  }

  /** @param mayRepeat the caller answers `Unrecordable` by sending the statement again */
  async #send(send: Send, sql: string, isRecorded: boolean, mayRepeat: boolean): Promise<unknown> {
    const local = this.#alive()
    const status = this.#connection.serverStatus ?? this.#statusAtBegin
    const names = namesIn(sql, status & NO_BACKSLASH_ESCAPES ? 'standard' : 'backslash')
    if (!local.isFinal) await this.#checkBefore(sql, names)
    for (const name of names.all) local.names.all.add(name)
    for (const name of names.targets) local.names.targets.add(name)
    // An import can be sent only once, so it must not fail in a trigger.
    const skipsTriggers = !isRecorded || (local.isFinal && readSql(sql, 'mysql').isImport)
    if (skipsTriggers) {
      local.unrecorded = names
      await this.#run(STOP_CAPTURE)
    }
    try {
      return await send(this.editFor(sql))
    } catch (error) {
      if (errnoOf(error) === DEADLOCK) local.lostBy = error
      if (!mayRepeat || !isTriggerFailure(error)) throw await this.#explained(error, names)
      throw skipsTriggers ? error : new Unrecordable()
    }
  }

  /** Turns the triggers on again, if they were off for the last statement. Resolves with the names in it. */
  async #resume(local: Local): Promise<Names | undefined> {
    const names = local.unrecorded
    local.unrecorded = undefined
    if (names) await this.#run(`SET @seata_capture = _ascii'${local.id}'`)
    return names
  }

  sendChecked(send: Send, sql: string, check: Check): Promise<unknown> {
    return keepingInsertId(this.#connection, sql, () => this.#sendChecked(send, sql, check, true))
  }

  async #sendChecked(send: Send, sql: string, check: Check, isRecorded: boolean): Promise<unknown> {
    const local = this.#alive()
    await this.#resume(local)
    await this.#run('SAVEPOINT seata_check').catch(async (error) =>
      Promise.reject(await this.#explained(error, local.names))
    )
    let hasRun = false
    try {
      const result = await this.#send(send, sql, isRecorded, local.isFinal)
      hasRun = true
      const [[diagnostics, count], catalog] = await Promise.all([
        readDiagnostics(this.#connection, result),
        this.#watch.current()
      ])
      const unrecorded = await this.#resume(local)
      const images = await imagesBetween(this.#connection, local.id, catalog.database, local.checked, count)
      await check(
        local.isFinal ? finalOf(images, local.names, unrecorded, catalog) : readableOf(images, noNames(), catalog)
      )
      local.checked = count
      this.#diagnostics = diagnostics
      return result
    } catch (error) {
      // A procedure that fails keeps its earlier changes, which no check has seen.
      if (!local.lostBy && (hasRun || local.isFinal)) await this.#undoStatement(local, error)
      else local.checked = await this.#countImages().catch(() => local.checked)
      if (error instanceof Unrecordable) return await this.#sendChecked(send, sql, check, false)
      this.#diagnostics = diagnosticsOf(error)
      throw error
    } finally {
      if (local.isFinal) local.names.targets.clear()
    }
  }

  async #undoStatement(local: Local, cause: unknown): Promise<void> {
    try {
      await this.#run('ROLLBACK TO seata_check')
      if (local.isFinal) await this.#run('SET @seata_failed = NULL')
      await this.#resume(local)
      local.checked = await this.#countImages()
    } catch {
      local.lostBy = cause
    }
  }

  async #countImages(): Promise<number> {
    return Number((await query(this.#connection, 'SELECT @seata_rows'))[0]![0])
  }

  async take(): Promise<Captured> {
    const local = this.#alive()
    const { id, names, isFinal, isAlone, checked } = local
    const unrecorded = await this.#resume(local)
    const isChecked = isFinal && checked > 0 && checked === (await this.#countImages())
    const call = `CALL ${TAKE}(${id}, ${textLiteral(this.#watch.last.database)})`
    const taken = query<Rows[] | object>(this.#connection, call).catch(async (error) => {
      throw await this.#explained(error, names)
    })
    // The transaction holds the metadata locks of its tables, so they stay as this catalog describes them.
    const [results, catalog] = await Promise.all([taken, this.#watch.current()])
    const images: Rows = Array.isArray(results) ? results[0] : []
    if (isFinal && isAlone) return finalOf(images, names, unrecorded, catalog)
    if (isFinal) return readableOf(isChecked ? [] : images, names, catalog)
    checkNames(catalog, names)
    const captured = capturedOf(images, catalog)
    checkChanges(catalog, captured.changes)
    for (const { name } of captured.tables) {
      const denial = this.#watch.denied.get(name)
      if (denial) throw cannotUndo(name, denial)
    }
    // The undo log is sent as base64.
    return { ...captured, maxBytes: (catalog.maxPacket - PACKET_RESERVE) * 0.75 }
  }

  async commit(record?: UndoRecord): Promise<unknown> {
    const { id, isAlone, isNested } = this.#local!
    if (!isAlone) this.#diagnostics = undefined
    if (isNested) return void (this.#local = undefined)
    const xa = `'seata${id}'`
    const steps = [`XA END ${xa}`, `XA COMMIT ${xa} ONE PHASE`]
    if (record) {
      const { xid, branchId, changes } = record
      steps.unshift(`CALL ${LOG}(${textLiteral(xid)}, ${branchId}, FROM_BASE64('${changes.toString('base64')}'))`)
    }
    try {
      const header = await this.#run(...steps)
      this.#local = undefined
      return [header]
    } catch (error) {
      if (record && errnoOf(error) === DUPLICATE_KEY) throw rollbackCameFirst(record.xid, error)
      throw XA_ROLLED_BACK.includes(errnoOf(error)) ? lost(error) : error
    }
  }

  isRolledBack(error: unknown): boolean {
    return errnoOf(error) === DEADLOCK || hasCode(error, 'SEATA_LOCAL_TRANSACTION_LOST')
  }

  async rollback(): Promise<unknown> {
    if (!this.#local) return undefined
    const { id, names, isFinal, isNested } = this.#local
    this.#local = this.#diagnostics = undefined
    const { header, hasWarned } = await (isNested ? this.#abortNested() : this.#abort(`'seata${id}'`)).catch(
      (error) => {
        this.#connection.destroy()
        throw error
      }
    )
    if (hasWarned && !isFinal) await this.#checkNothingStays(names)
    return [header]
  }

  async #abortNested(): Promise<{ header: Header; hasWarned: boolean }> {
    // After a deadlock, the savepoint is gone together with the whole transaction.
    await this.#run('ROLLBACK TO seata_check').catch((error) => {
      if (![NO_SUCH_SAVEPOINT, WRONG_XA_STATE].includes(errnoOf(error))) throw error
    })
    return { header: await this.#run(STOP_CAPTURE), hasWarned: false }
  }

  async #abort(xa: string): Promise<{ header: Header; hasWarned: boolean }> {
    // XA END fails if the server has rolled the transaction back already.
    await this.#run(`XA END ${xa}`).catch(() => {})
    const rolledBack = await this.#run(`XA ROLLBACK ${xa}`).catch((error) => {
      if (![NO_SUCH_XA, ...XA_ROLLED_BACK].includes(errnoOf(error))) throw error
    })
    return { header: await this.#run(STOP_CAPTURE), hasWarned: Boolean(rolledBack?.warningStatus) }
  }

  /**
   * The server warns if it could not roll a table back. Such a table is temporary, or its engine has changed since the
   * catalog was last read. Reading the catalog before each statement would cost another round trip.
   */
  async #checkNothingStays(names: Names): Promise<void> {
    const catalog = await this.#watch.current()
    try {
      checkNames(catalog, names)
    } catch (cause) {
      const text = `${(cause as Error).message}. That was noticed too late, so the write stays`
      throw new SeataError('SEATA_NEEDS_OPERATOR', text, { outcome: 'rolledBack', cause })
    }
  }

  /** Sends the statements, on MariaDB in one round trip. Resolves with the header of the last. */
  async #run(...steps: string[]): Promise<Header> {
    const isBlock = steps.length > 1 && this.#watch.last.isMariaDb
    let header: unknown
    for (const sql of isBlock ? [`BEGIN NOT ATOMIC ${steps.join('; ')}; END`] : steps)
      header = await query(this.#connection, sql)
    return header as Header
  }

  /** A rollback sends each byte as two digits, and a row must fit into one packet. */
  get #maxBytes(): number {
    return Math.min(this.#limits.maxBytes, (this.#watch.last.maxPacket - PACKET_RESERVE) >> 1)
  }

  /** @param word the word with which a trigger has reported its failure: `failed`, `maxRows` or `maxBytes` */
  #causeOf(word: string): string {
    if (word === 'failed') return 'a row could not be recorded, and that error was ignored'
    const isLowered = word === 'maxBytes' && this.#maxBytes < this.#limits.maxBytes
    return `the local transaction exceeds the limit ${word}${isLowered ? ', which is at most half of max_allowed_packet' : ''}`
  }

  /**
   * Checks a statement's tables before it is sent. A refusal at the commit would come too late for a table whose engine
   * has no transactions.
   */
  async #checkBefore(sql: string, names: Names): Promise<void> {
    const catalog = namesKnownTable(this.#watch.last, sql, names) ? this.#watch.last : await this.#watch.current()
    try {
      checkNames(catalog, names)
    } catch {
      // The migration may have been applied meanwhile. If it is running, it may hold a lock on the table.
      const table = firstTable(catalog, names.targets)
      if (table) await this.#run(`SELECT 1 FROM ${table} LIMIT 0`).catch(() => {})
      checkNames(await this.#watch.refresh(), names)
    }
  }

  #alive(): Local {
    const local = this.#local!
    if (local.lostBy) throw lost(local.lostBy)
    return local
  }

  async #explained(error: unknown, names: Names): Promise<unknown> {
    const { sqlState, message } = error as { sqlState?: string; message: string }
    if (sqlState === REFUSED) {
      const [, signature, word] = /^(\w+) (max\w+|failed)$/.exec(message) ?? []
      const { database, signed } = word ? await this.#watch.current() : this.#watch.last
      return cannotUndo(
        signed.get(signature!)?.name ?? firstTable(this.#watch.last, names.targets) ?? quoted(database),
        word ? this.#causeOf(word) : message,
        error
      )
    }
    const errno = errnoOf(error)
    if (XA_ROLLED_BACK.includes(errno) || (errno === WRONG_XA_STATE && message.includes('ROLLBACK ONLY')))
      return lost(error)
    if (errno === NO_SUCH_PROCEDURE && message.includes(TAKE))
      return notInstalled('the current database of the connection is not prepared for automatic rollback')
    // MariaDB uses the number of this error for another one.
    if (/xa_detach_on_prepare/.test(message))
      return unsupported('AT allows temporary tables only if the server has xa_detach_on_prepare = OFF')
    if (errno === TABLE_IN_USE)
      return cannotUndo(
        firstTable(this.#watch.last, names.targets) ?? 'this statement',
        'it cascades to a table that it uses itself: change those rows first',
        error
      )
    // An outdated trigger may name a column or table that is gone.
    if (errno === NO_SUCH_COLUMN || errno === NO_SUCH_TABLE) checkNames(await this.#watch.current(), names)
    const isTooLarge = errno === PACKET_OVERFLOW && /hex|concat/.test(message)
    if (errno !== WRONG_XA_STATE && !isTooLarge) return error
    const catalog = this.#watch.last
    const cause = isTooLarge
      ? 'a row exceeds half of max_allowed_packet'
      : 'TRUNCATE, DDL, LOCK TABLES or a COMMIT in a procedure would commit them without a branch'
    return cannotUndo(firstTable(catalog, names.targets) ?? quoted(catalog.database), cause, error)
  }
}

/** False if the statement writes a table that the catalog lacks. */
function namesKnownTable({ paths, database }: Catalog, sql: string, { targets }: Names): boolean {
  if (!/^\s*(insert|replace|update|delete)\b/i.test(sql)) return true
  return [...targets].some((name) => paths.has(name) || paths.has(pathOf(database, name)))
}

function lost(cause: unknown): SeataError {
  const text = 'the database has rolled the local transaction back, after a deadlock or a lock timeout'
  return new SeataError('SEATA_LOCAL_TRANSACTION_LOST', text, { cause })
}

function busy(): SeataError {
  return unsupported('the connection has table locks, or a local transaction from outside this global transaction')
}

function isTriggerFailure(error: unknown): boolean {
  return (error as { sqlState?: string }).sqlState === REFUSED || TRIGGER_FAILURES.includes(errnoOf(error))
}

/**
 * The final changes of one statement.
 * @param unrecorded the names in the statement, if the triggers were off for it
 */
function finalOf(images: Rows, names: Names, unrecorded: Names | undefined, catalog: Catalog): Captured {
  if (unrecorded) return { changes: [], tables: [], unrecorded: reachableTables(catalog, unrecorded) }
  if (hasWrongCascades(catalog, images)) throw new Unrecordable()
  return readableOf(images, names, catalog)
}

function readableOf(images: Rows, names: Names, catalog: Catalog): Captured {
  const readable = images.filter(([signature]) => catalog.signed.get(signature!)?.problem === null)
  return { ...capturedOf(readable, catalog), unrecorded: outdatedTables(catalog, images, names) }
}

function capturedOf(images: Rows, { signed, database }: Catalog): Captured {
  const tables = new Set<MysqlTable>()
  const changes: Change[] = []
  for (const [signature, before, after] of images) {
    const table = signed.get(signature!)
    if (!table) throw cannotUndo(quoted(database), `no table has the triggers seata_${signature}_*`)
    if (table.problem) throw cannotUndo(table.name, table.problem)
    // This image comes from an outdated trigger that was left beside the current one.
    if (table.signature !== signature) continue
    tables.add(table)
    const read = (image: string | null | undefined) => (typeof image === 'string' ? rowOf(table.columns, image) : null)
    // Triggers cannot tell statements apart, and the undo does not need to.
    changes.push({ table: table.name, statement: 0, before: read(before), after: read(after) })
  }
  return { changes, tables: [...tables] }
}
