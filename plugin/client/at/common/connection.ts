// One connection of a wrapped pool. Each of its local transactions inside a global one becomes a branch when it
// commits.

import { hasCode, SeataError } from '../../common/errors.ts'
import type { Dialect } from '../../databases/database.ts'
import type { LocalTransaction, LocalTransactions } from '../../databases/local-transactions.ts'
import { type Kind, readSql, type Sql } from '../../databases/sql/sql.ts'
import { isLockCheck, type ManagedTransaction, type Transactions } from '../../transactions/transaction.ts'
import { type Interceptor, isRefusal, type Mode, type Send, unsupported } from '../../wrapping/mode.ts'
import { type Capture, type Captured, NotInstalled, type Reader, type UndoRecord, Unrecordable } from './engine.ts'

/** What a caller keeps while it waits for a row: a connection of the pool, or also locks in the database. */
export type Held = 'nothing' | 'connection' | 'rows'

/** What a connection needs from its resource. */
export interface Branches {
  readonly transactions: Transactions
  readonly locals: LocalTransactions
  /** The transaction of the calling code, or the stand-in of its lock check. */
  current(): ManagedTransaction | undefined
  /**
   * Returns the stand-in for a transaction (see `isLockCheck`) if this statement has to respect global locks although
   * it runs outside global transactions.
   */
  lockCheckFor(sql: string): ManagedTransaction | undefined
  /** Whether our triggers would falsify the result of this statement, even outside of global transactions. */
  needsRepair(sql: string): boolean
  /** A local transaction with this locking read is about to commit these changes. */
  noteLockingRead(transaction: ManagedTransaction, sql: string, captured: readonly Captured[]): void
  /** Notes a statement that the calling code sends outside of any global transaction. */
  noteOutside(sql: unknown): void
  /** Resolves when all is known that a local transaction would otherwise need another connection for. */
  ready(): Promise<void>
  /** See `Schema.isInstalled`. */
  isInstalled(isInDoubt?: boolean): Promise<boolean>
  /**
   * Registers a branch that locks the changed rows at the coordinator, and resolves with its undo log. Resolves with
   * undefined if nothing has changed, and for a lock check.
   * @param holdsRows the caller keeps its database locks while it retries
   */
  register(
    transaction: ManagedTransaction,
    captured: Captured,
    reader: Reader,
    holdsRows: boolean
  ): Promise<UndoRecord | undefined>
  /** Rejects if another global transaction holds what these changes need. */
  check(transaction: ManagedTransaction, captured: Captured, reader: Reader): Promise<void>
  /** Adds a branch whose rollback needs a person, because a change has stayed without an undo log. Never rejects. */
  reportStayed(transaction: ManagedTransaction, error: SeataError): Promise<void>
  /** Repeats the work after a conflict about a row, as often as the options allow. */
  retry<T>(transaction: ManagedTransaction | undefined, held: Held, work: () => Promise<T>): Promise<T>
}

const LATE_COMMIT_MS = 10_000
const LAST_COMMIT = /\b(commit|end)(\s+(work|transaction))?([\s;]|--.*(\n|$))*$/i
const PLAIN_REFUSALS: readonly string[] = ['SEATA_STATEMENT_UNSUPPORTED', 'SEATA_CANNOT_UNDO']
const PLAIN_REMEDY =
  'The client must check this write for global locks. If no global transaction can hold its rows, use the original pool'

const ignore = () => {}

class AtConnection implements Interceptor {
  readonly #capture: Capture
  readonly #branches: Branches
  readonly #dialect: Dialect
  /** The open local transaction. A `plain` one is not recorded. */
  #local: LocalTransaction | 'plain' | undefined
  /** The first locking read of the open local transaction. */
  #lockingRead: string | undefined
  /** In a lock check: the changes after that read that were checked already, which `take` no longer returns. */
  #checked: Captured[] = []
  /** The end of the queue. A statement takes several round trips, and the next statement must not come between them. */
  #last: Promise<unknown> = Promise.resolve()
  #queued = 0
  #hasRefused = false

  constructor(capture: Capture, branches: Branches, dialect: Dialect) {
    this.#capture = capture
    this.#branches = branches
    this.#dialect = dialect
  }

  get owner(): ManagedTransaction | undefined {
    return this.#local === 'plain' ? undefined : this.#local?.owner
  }

  passes(sql: string, isStream = false): boolean {
    if (this.#queued > 0 || this.owner || this.#branches.current()) return false
    if (this.#lockCheckFor(sql) && !(isStream && isQuery(readSql(sql, this.#dialect)))) return false
    if (this.#capture.editFor?.(sql) || this.#branches.needsRepair(sql)) return false
    this.#branches.noteOutside(sql)
    this.#notePlain(sql)
    return true
  }

  /** A local transaction that began before the migration stays unchecked to its end. */
  #lockCheckFor(sql: string): ManagedTransaction | undefined {
    return this.#local === 'plain' ? undefined : this.#branches.lockCheckFor(sql)
  }

  /**
   * The statement comes too late for its transaction, whose outcome is not known yet. `run` lets it wait for the
   * outcome.
   */
  get isBehindCommit(): boolean {
    return !this.owner && this.#branches.transactions.place().mustWait
  }

  /**
   * Throws unless a cursor or a stream may be sent now. We cannot tell when a stream ends, so we cannot give it a local
   * transaction of its own.
   */
  stream(sql: string, start: () => void): Promise<unknown> {
    if (this.isBehindCommit) return this.run(sql, async () => start())
    const transaction = this.#branches.current() ?? this.owner
    if (this.#queued > 0 || !transaction || transaction !== this.owner || this.#kindOf(sql) !== 'other')
      throw unsupported(
        'a cursor or a stream needs an explicit local transaction, and no running statement',
        transaction
      )
    transaction.assertOpen()
    return Promise.resolve(start())
  }

  run(sql: string, send: Send): Promise<unknown> {
    // An owner that is only a lock check is not taken here. `#step` looks for one when the statement leaves the queue,
    // by which time the open local transaction may have ended.
    const transaction = this.#branches.current() ?? (this.owner?.xid ? this.owner : undefined)
    const kind = this.#kindOf(sql)
    const run = () => this.#runStep(transaction, sql, send, kind)
    if (!transaction || kind === 'rollback') return run()
    // A statement that only resets settings does not wait for the decision of the route's caller, because it would keep
    // the connection from other requests.
    const isCalledRoute = transaction.handler && !transaction.isLauncher
    if (isCalledRoute && transaction.isEnded && !this.owner && onlySets(readSql(sql, this.#dialect)))
      return this.#runStep(undefined, sql, send, kind)
    if (this.isBehindCommit) {
      const admitted = this.#branches.transactions.admit(ignore)
      return this.#enqueue(async () => {
        await admitted
        this.#branches.current()?.assertOpen()
        return this.#step(undefined, sql, send, kind)
      })
    }
    // Noted at once, because the application may release the connection without awaiting its clean-up.
    this.#hasRefused ||= transaction.isEnded && kind !== 'commit'
    if (kind !== 'commit' || !transaction.isEnded) return transaction.track(run)
    // An application whose COMMIT fails assumes that the local transaction has ended, so roll it back.
    return this.#enqueue(async () => {
      if (!this.owner) return this.#step(undefined, sql, send, kind)
      await this.#rollback()
      transaction.assertOpen()
    })
  }

  /**
   * Runs a statement of `pool.query`. `Mode.statement` already makes the transaction wait for it, and repeats it after
   * a conflict.
   */
  runOnce(transaction: ManagedTransaction | undefined, sql: string, send: Send): Promise<unknown> {
    const kind = this.#kindOf(sql)
    if (transaction && isLockCheck(transaction) && readSql(sql, this.#dialect).leavesOpen)
      return Promise.reject(unsupported('send BEGIN on a connection, and not on the pool'))
    return this.#runStep(transaction, sql, send, kind, false)
  }

  #runStep(
    transaction: ManagedTransaction | undefined,
    sql: string,
    send: Send,
    kind: Kind,
    retries = true
  ): Promise<unknown> {
    return this.#enqueue(() =>
      this.#step(transaction, sql, send, kind, retries).catch((error) => this.#rethrow(error, transaction, kind))
    )
  }

  async #rethrow(error: unknown, transaction: ManagedTransaction | undefined, kind: Kind): Promise<never> {
    if (!(error instanceof SeataError)) throw error
    if (!transaction || isLockCheck(transaction)) {
      if (!PLAIN_REFUSALS.includes(error.code)) throw error
      throw new SeataError(error.code, `${error.message}. ${PLAIN_REMEDY}`, { cause: error.cause })
    }
    // Knex ignores the error of a COMMIT, so its caller would report a success.
    if (kind === 'commit') transaction.markFailed(error)
    if (error.code === 'SEATA_NEEDS_OPERATOR') await this.#branches.reportStayed(transaction, error)
    throw error.xid
      ? error
      : new SeataError(error.code, error.message, { ...error, xid: transaction.xid, cause: error.cause })
  }

  refuse(reason: string): Error {
    this.#hasRefused = true
    return unsupported(reason, this.#branches.current())
  }

  /**
   * Calls `release` when all statements have ended. A connection with an unfinished branch must be closed, or its next
   * user would continue that.
   */
  release(release: (mustClose: boolean) => void, isClosing = false): void {
    // Closing a connection is a way to end its statement.
    if (this.#queued > 0 && !isClosing) return void this.#last.then(() => this.release(release))
    const owner = this.owner
    if (owner) {
      owner.markFailed(unsupported('a connection was released in the middle of a local transaction', owner))
      this.#abandonLocal()
    }
    release(owner !== undefined || this.#hasRefused)
  }

  #enqueue(work: Send): Promise<unknown> {
    this.#queued++
    const result = this.#last
      .then(() => work())
      .catch((error) => {
        this.#hasRefused ||= isRefusal(error)
        throw error
      })
      .finally(() => this.#queued--)
    this.#last = result.catch(ignore)
    return result
  }

  async #step(
    caller: ManagedTransaction | undefined,
    sql: string,
    send: Send,
    kind: Kind,
    retries = true
  ): Promise<unknown> {
    const owner = this.owner
    const transaction = caller ?? owner ?? this.#lockCheckFor(sql)
    if (!transaction || (!owner && (kind === 'commit' || kind === 'rollback'))) return this.#sendPlain(sql, send)
    if (isLockCheck(transaction)) this.#branches.noteOutside(sql)
    if (kind === 'rollback') return this.#rollback()
    if (kind === 'setting') return send()
    if (!owner && transaction === this.#lockCheckFor(sql))
      return this.#beginPlain(transaction, sql, send, kind, retries)
    if (owner && isLockCheck(owner)) {
      if (kind === 'commit') return this.#commitExplicit(owner)
      if (kind === 'prepare' && owner === transaction) return this.#commitExplicit(owner, send)
      // PostgreSQL ignores a second BEGIN, and MySQL commits before it.
      if (kind === 'begin' && owner === transaction)
        return this.#dialect === 'postgres' ? send() : this.#commitExplicit(owner).then(() => this.#begin(owner, sql))
    }
    if (kind === 'unsupported' || kind === 'prepare' || (owner && kind === 'begin')) throw notAlone(caller)
    if (this.#local && owner !== transaction)
      throw unsupported('the local transaction of this connection began outside of this global transaction', caller)
    if (owner) return kind === 'commit' ? this.#commitExplicit(owner) : this.#inLocal(owner, sql, send)
    return kind === 'other' ? this.#alone(transaction, sql, send, retries) : this.#begin(transaction, sql)
  }

  #sendPlain(sql: string, send: Send): Promise<unknown> {
    this.#notePlain(sql)
    return this.#capture.sendPlain?.(send, sql) ?? send()
  }

  /**
   * Runs a write or a BEGIN outside of global transactions. Without our migration no row can be undecided, so the
   * application's own migrations may come first.
   */
  async #beginPlain(
    check: ManagedTransaction,
    sql: string,
    send: Send,
    kind: Kind,
    retries: boolean
  ): Promise<unknown> {
    if (!(await this.#branches.isInstalled())) return this.#sendPlain(sql, send)
    if (kind === 'begin') return this.#begin(check, sql)
    if (kind !== 'other') return this.#script(check, sql, send)
    return this.#alone(check, sql, send, retries).catch(async (error) => {
      if (error instanceof NotInstalled && !(await this.#branches.isInstalled(true))) return this.#sendPlain(sql, send)
      throw error
    })
  }

  /**
   * Runs a text of PostgreSQL that has a BEGIN and further statements, and may end with a COMMIT. The server ignores
   * that BEGIN after ours, except for its options.
   */
  async #script(check: ManagedTransaction, sql: string, send: Send): Promise<unknown> {
    const commits = readSql(sql, this.#dialect).kinds.at(-1) === 'commit'
    const bodyOf = (text: string): string => (commits ? text.replace(LAST_COMMIT, '') : text)
    const [first, ...rest] = readSql(bodyOf(sql), this.#dialect).kinds
    if (this.#dialect !== 'postgres' || first !== 'begin' || rest.some((kind) => kind !== 'other')) throw notAlone()
    await this.#begin(check, 'BEGIN')
    if (!commits) return this.#inLocal(check, sql, send)
    const results = await this.#orRollback(() => this.#inLocal(check, bodyOf(sql), () => send(bodyOf)))
    return [results, await this.#commitExplicit(check)].flat()
  }

  async #begin(transaction: ManagedTransaction, sql: string): Promise<unknown> {
    await this.#branches.ready()
    const result = await this.#orRollback(() => this.#capture.begin(isLockCheck(transaction), sql))
    this.#local = this.#branches.locals.begin(transaction)
    this.#checked = []
    return result
  }

  async #inLocal(owner: ManagedTransaction, sql: string, send: Send): Promise<unknown> {
    const read = readSql(sql, this.#dialect)
    // Migration tools send DDL after BEGIN, and MySQL commits before it.
    if (isLockCheck(owner) && this.#dialect === 'mysql' && read.isDdl) {
      await this.#commitExplicit(owner)
      return send()
    }
    if (typeof this.#local === 'object') this.#local.noteStatement(read)
    if (read.isLockingRead) this.#lockingRead ??= sql
    if (!read.mayWriteRows) return this.#capture.send(send, sql)
    if (!isLockCheck(owner)) (this.#local as LocalTransaction).delayCommit(LATE_COMMIT_MS)
    // Libraries expect a conflict at the statement, and not at the COMMIT. Once the check has passed, the database's
    // row locks keep other transactions from taking the rows before the COMMIT.
    return this.#capture.sendChecked(send, sql, (captured) => {
      if (this.#lockingRead && isLockCheck(owner)) this.#checked.push(captured)
      return this.#branches.retry(owner, 'rows', () => this.#branches.check(owner, captured, this.#capture.reader))
    })
  }

  /**
   * Runs a single statement in a local transaction of its own. After a conflict the statement is rolled back and
   * repeated, so it holds no row that a rollback of the other transaction would need.
   */
  async #alone(transaction: ManagedTransaction, sql: string, send: Send, retries: boolean): Promise<unknown> {
    await this.#branches.ready()
    const attempt = (): Promise<unknown> =>
      this.#attempt(transaction, sql, send, true).catch((error) => {
        if (!(error instanceof Unrecordable)) throw error
        return this.#attempt(transaction, sql, send, false)
      })
    const mayRepeat = retries && !readSql(sql, this.#dialect).isImport
    return mayRepeat ? this.#branches.retry(transaction, 'connection', attempt) : attempt()
  }

  #attempt(transaction: ManagedTransaction, sql: string, send: Send, isRecorded: boolean): Promise<unknown> {
    return this.#orRollback(async () => {
      const read = readSql(sql, this.#dialect).isPlainRead && (await this.#capture.read(send, sql))
      if (read) return read.result
      await this.#capture.begin(isLockCheck(transaction))
      const result = await this.#capture.send(send, sql, isRecorded)
      const captured = await this.#capture.take()
      if (readSql(sql, this.#dialect).isLockingRead) this.#branches.noteLockingRead(transaction, sql, [captured])
      await this.#commit(transaction, await this.#branches.register(transaction, captured, this.#capture.reader, false))
      return result
    })
  }

  /** @param prepare ends a lock check's local transaction in place of a COMMIT */
  #commitExplicit(transaction: ManagedTransaction, prepare?: Send): Promise<unknown> {
    // Statements that arrive from now on are not part of this local transaction.
    const [local, lockingRead] = [this.#local as LocalTransaction, this.#lockingRead]
    this.#local = this.#lockingRead = undefined
    let isCommitted = false
    return this.#orRollback(async () => {
      const captured = await this.#capture.take()
      if (lockingRead) this.#branches.noteLockingRead(transaction, lockingRead, [...this.#checked.splice(0), captured])
      const register = () => this.#branches.register(transaction, captured, this.#capture.reader, true)
      const record = await this.#branches.retry(transaction, 'rows', register)
      const result = await (prepare ? prepare() : this.#commit(transaction, record))
      isCommitted = true
      return result
    }).finally(() => local.end(isCommitted))
  }

  #abandonLocal(): void {
    if (typeof this.#local === 'object') this.#local.end(false)
    this.#local = this.#lockingRead = undefined
  }

  async #commit(transaction: ManagedTransaction, record: UndoRecord | undefined): Promise<unknown> {
    try {
      return await this.#capture.commit(record)
    } catch (error) {
      // The COMMIT may have succeeded although the caller sees a failure, so a global rollback has to undo it.
      const isCertain = hasCode(error, 'SEATA_TRANSACTION_ENDED') || this.#capture.isRolledBack(error)
      if (record && !isCertain) transaction.markFailed(error)
      throw error
    }
  }

  async #orRollback(work: Send): Promise<unknown> {
    try {
      return await work()
    } catch (error) {
      await this.#rollback().catch((failure) => {
        if (hasCode(failure, 'SEATA_NEEDS_OPERATOR')) throw failure
      })
      throw error
    }
  }

  #rollback(): Promise<unknown> {
    this.#abandonLocal()
    return this.#capture.rollback()
  }

  #kindOf(sql: string): Kind {
    const { kinds } = readSql(sql, this.#dialect)
    if (kinds.length === 1) return kinds[0]!
    return kinds.every((kind) => kind === 'other') ? 'other' : 'unsupported'
  }

  #notePlain(sql: string): void {
    const isOpen = readSql(sql, this.#dialect).leavesOpen
    if (isOpen !== undefined) this.#local = isOpen ? 'plain' : undefined
  }
}

export function atMode(branches: Branches, dialect: Dialect, captureOf: (connection: object) => Capture): Mode {
  const { transactions } = branches
  const transactionFor = (sql: string) => branches.current() ?? branches.lockCheckFor(sql)
  return {
    transactions,
    current: () => branches.current(),
    transactionFor,
    intercept: (connection) => new AtConnection(captureOf(connection), branches, dialect),

    passes(sql) {
      if (transactionFor(sql) || branches.needsRepair(sql)) return false
      branches.noteOutside(sql)
      return true
    },

    // Each attempt takes a connection, so none is held while the statement waits for a row.
    statement: async (sql, run) =>
      await transactions.admit(() => {
        const transaction = transactionFor(sql)
        if (!transaction) return run()
        // The source of an import is used up by the first attempt.
        if (readSql(sql, dialect).isImport) return transaction.track(() => run(transaction))
        return transaction.track(() => branches.retry(transaction, 'nothing', () => run(transaction)))
      })
  }
}

function notAlone(transaction?: ManagedTransaction): SeataError {
  const text = 'send BEGIN, COMMIT and ROLLBACK alone and in their simple forms, and do not nest them'
  return unsupported(text, transaction)
}

/** Whether the text is a query that writes nothing, unless through a function. */
function isQuery(sql: Sql): boolean {
  return sql.statements.every((statement) => /^[ (]*(select|with|values)\b/i.test(statement)) && !sql.isWriting
}

/** Whether the statement only changes settings. Any function other than `set_config` might write. */
function onlySets({ effects }: Sql): boolean {
  return effects.onlySets && [...effects.calls].every((name) => name === 'set_config')
}
