// One connection of a wrapped pool. Each of its local transactions inside a global one becomes a branch when it
// commits.

import { hasCode, SeataError } from '../../common/errors.ts'
import type { Dialect } from '../../databases/database.ts'
import type { LocalTransaction, LocalTransactions } from '../../databases/local-transactions.ts'
import { type Kind, readSql, type Sql } from '../../databases/sql/sql.ts'
import { isLockCheck, type ManagedTransaction } from '../../transactions/transaction.ts'
import { type Interceptor, isRefusal, type Mode, type Send, unsupported } from '../../wrapping/mode.ts'
import { AssignedVersions } from './assigned-versions.ts'
import type { Capture, Captured, UndoRecord } from './engine.ts'

/** What a caller keeps while it waits for a row: a connection of the pool, or also locks in the database. */
export type Held = 'nothing' | 'connection' | 'rows'

/** What a connection needs from its resource. */
export interface Branches {
  readonly locals: LocalTransactions
  current(): ManagedTransaction | undefined
  /**
   * Returns the stand-in for a transaction (see `isLockCheck`) if this statement has to respect global locks although
   * it runs outside global transactions.
   */
  lockCheckFor(sql: string): ManagedTransaction | undefined
  /** A local transaction with this locking read is about to commit these changes. */
  noteLockingRead(transaction: ManagedTransaction, sql: string, captured: readonly Captured[]): void
  /** Notes a statement that the calling code sends outside of any global transaction. */
  noteOutside(sql: unknown): void
  /** Resolves when the migration is known to be there. */
  ready(): Promise<void>
  /**
   * Registers a branch that locks the changed rows at the coordinator, and resolves with its undo log. Resolves with
   * undefined if nothing has changed, and for a lock check.
   * @param holdsRows the caller keeps its database locks while it retries
   */
  register(transaction: ManagedTransaction, captured: Captured, holdsRows: boolean): Promise<UndoRecord | undefined>
  /** Rejects if another global transaction holds what these changes need. */
  check(transaction: ManagedTransaction, captured: Captured): Promise<void>
  /** Adds a branch whose rollback needs a person, because a change has stayed without an undo log. Never rejects. */
  reportStayed(transaction: ManagedTransaction, error: SeataError): Promise<void>
  /** Repeats the work after a conflict about a row, as often as the options allow. */
  retry<T>(transaction: ManagedTransaction | undefined, held: Held, work: () => Promise<T>): Promise<T>
}

const LATE_COMMIT_MS = 10_000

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
  #versions = new AssignedVersions()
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
    if (this.#branches.lockCheckFor(sql) && (!isStream || readSql(sql, this.#dialect).isWriting)) return false
    this.#branches.noteOutside(sql)
    this.#notePlain(sql)
    return true
  }

  /**
   * The statement comes too late for its transaction, whose outcome is not known yet. `run` lets it wait for the
   * outcome.
   */
  get isBehindCommit(): boolean {
    return !this.owner && this.#branches.current()?.pendingOutcome() !== undefined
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
      return this.#enqueue(async () => {
        await transaction.pendingOutcome()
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
    if (kind === 'begin' && transaction && isLockCheck(transaction))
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
    if (!transaction || isLockCheck(transaction) || !(error instanceof SeataError)) throw error
    // Knex ignores the error of a COMMIT, so its caller would report a success.
    if (kind === 'commit') transaction.setRollbackOnly(error)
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
      owner.setRollbackOnly(unsupported('a connection was released in the middle of a local transaction', owner))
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
    const transaction = caller ?? owner ?? this.#branches.lockCheckFor(sql)
    if (!transaction || (!owner && (kind === 'commit' || kind === 'rollback'))) {
      this.#notePlain(sql)
      return send()
    }
    if (isLockCheck(transaction)) this.#branches.noteOutside(sql)
    if (kind === 'rollback') return this.#rollback()
    if (kind === 'setting') return send()
    if (kind === 'unsupported' || kind === 'prepare' || (owner && kind === 'begin'))
      throw unsupported('send BEGIN, COMMIT and ROLLBACK alone and in their simple forms, and do not nest them', caller)
    if (owner && isLockCheck(owner) && kind === 'commit') return this.#commitExplicit(owner)
    if (this.#local && owner !== transaction)
      throw unsupported('the local transaction of this connection began outside of this global transaction', caller)
    if (owner) return kind === 'commit' ? this.#commitExplicit(owner) : this.#inLocal(owner, sql, send)
    await this.#branches.ready()
    if (kind === 'other') {
      const alone = () => this.#alone(transaction, sql, send)
      const mayRepeat = retries && !readSql(sql, this.#dialect).isImport
      return mayRepeat ? this.#branches.retry(transaction, 'connection', alone) : alone()
    }
    const result = await this.#orRollback(() => this.#capture.begin(isLockCheck(transaction), sql))
    this.#local = this.#branches.locals.begin(transaction)
    this.#versions = new AssignedVersions()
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
    this.#versions.note(sql)
    if (!read.mayWriteRows) return this.#capture.send(send, sql)
    if (!isLockCheck(owner)) (this.#local as LocalTransaction).delayCommit(LATE_COMMIT_MS)
    // Libraries expect a conflict at the statement, and not at the COMMIT. Once the check has passed, the database's
    // row locks keep other transactions from taking the rows before the COMMIT.
    return this.#capture.sendChecked(send, sql, (captured) => {
      if (this.#lockingRead && isLockCheck(owner)) this.#checked.push(captured)
      return this.#branches.retry(owner, 'rows', () => this.#branches.check(owner, captured))
    })
  }

  /**
   * Runs a single statement in a local transaction of its own. After a conflict the statement is rolled back and
   * repeated, so it holds no row that a rollback of the other transaction would need.
   */
  #alone(transaction: ManagedTransaction, sql: string, send: Send): Promise<unknown> {
    return this.#orRollback(async () => {
      const read = readSql(sql, this.#dialect).isPlainRead && (await this.#capture.read(send, sql))
      if (read) return read.result
      await this.#capture.begin(isLockCheck(transaction))
      const result = await this.#capture.send(send, sql)
      const versions = new AssignedVersions()
      versions.note(sql)
      const captured = versions.mark(await this.#capture.take())
      if (readSql(sql, this.#dialect).isLockingRead) this.#branches.noteLockingRead(transaction, sql, [captured])
      await this.#commit(transaction, await this.#branches.register(transaction, captured, false))
      return result
    })
  }

  #commitExplicit(transaction: ManagedTransaction): Promise<unknown> {
    // Statements that arrive from now on are not part of this local transaction.
    const [local, lockingRead] = [this.#local as LocalTransaction, this.#lockingRead]
    this.#local = this.#lockingRead = undefined
    let isCommitted = false
    return this.#orRollback(async () => {
      const taken = await this.#capture.take()
      // After a locking read, the application may have compared the version itself.
      const captured = lockingRead ? taken : this.#versions.mark(taken)
      if (lockingRead) this.#branches.noteLockingRead(transaction, lockingRead, [...this.#checked.splice(0), captured])
      const register = () => this.#branches.register(transaction, captured, true)
      const result = await this.#commit(transaction, await this.#branches.retry(transaction, 'rows', register))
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
      if (record && !isCertain) transaction.setRollbackOnly(error)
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

export function atMode(
  branches: Branches,
  dialect: Dialect,
  captureOf: (connection: object) => Capture
): Omit<Mode, 'transactions'> {
  const transactionFor = (sql: string) => branches.current() ?? branches.lockCheckFor(sql)
  return {
    current: () => branches.current(),
    transactionFor,
    intercept: (connection) => new AtConnection(captureOf(connection), branches, dialect),

    passes(sql) {
      if (transactionFor(sql)) return false
      branches.noteOutside(sql)
      return true
    },

    // Each attempt takes a connection, so none is held while the statement waits for a row.
    async statement(sql, run) {
      const pending = branches.current()?.pendingOutcome()
      if (pending) await pending
      const transaction = transactionFor(sql)
      if (!transaction) return run()
      // The source of an import is used up by the first attempt.
      if (readSql(sql, dialect).isImport) return transaction.track(() => run(transaction))
      return transaction.track(() => branches.retry(transaction, 'nothing', () => run(transaction)))
    }
  }
}

/** Whether the statement only changes settings. Any function other than `set_config` might write. */
function onlySets({ effects }: Sql): boolean {
  return effects.onlySets && [...effects.calls].every((name) => name === 'set_config')
}
