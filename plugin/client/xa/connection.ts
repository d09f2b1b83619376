// A connection as the application sees it. In a global transaction, its BEGIN and COMMIT never reach the database.
import type { LocalTransaction, LocalTransactions } from '../databases/local-transactions.ts'
import type { Effects } from '../databases/sql/effects.ts'
import { type Kind, readSql, type Sql } from '../databases/sql/sql.ts'
import type { ManagedTransaction, Transactions } from '../transactions/transaction.ts'
import { type Interceptor, isRefusal, resultOf, type Send, unsupported } from '../wrapping/mode.ts'
import { Local, refuse, type XaBranch } from './branch.ts'
import type { Catalog } from './catalog.ts'
import { type Engine, type Link, levelIn } from './engine.ts'
import { SharedConnection } from './shared-connection.ts'

/** What a connection needs from its pool. */
export interface Branches {
  readonly engine: Engine
  readonly catalog: Catalog
  readonly transactions: Transactions
  readonly locals: LocalTransactions
  branchOf(transaction: ManagedTransaction): XaBranch
  /** Notes a statement that the calling code sends outside of any global transaction. */
  noteOutside(sql: string): void
  /**
   * Notes that a connection is kept until the decision, so further calls in the transaction may need spare ones.
   * Returns a function that ends this.
   */
  holdFor(transaction: ManagedTransaction): () => void
  assertInTime(transaction: ManagedTransaction, sql: string): void
}

interface OpenLocal {
  readonly local: Local
  readonly branch: XaBranch
  readonly tracked: LocalTransaction
  isReadOnly: boolean
}

const SETTING = /^set (local )?transaction (?!snapshot)/i
const HIDDEN_SETTING = /^set (session (characteristics|transaction)|.*\b\w*transaction_(isolation|read_only))\b/i
const SESSION_LOCK = /^(pg_(try_)?advisory_lock(_shared)?|get_lock)$/
const SESSION_UNLOCK = /^(pg_advisory_unlock(_shared|_all)?|release_lock|release_all_locks)$/

const ignore = () => {}
const isEnd = (kind: Kind): boolean => kind === 'commit' || kind === 'rollback'

export class XaConnection implements Interceptor {
  readonly #branches: Branches
  readonly #link: Link
  #shared: SharedConnection | undefined
  #letGo: (() => void) | undefined
  /** Releases the connection to the original pool, if the application took it from there. */
  #giveBack: (() => void) | undefined
  /** The XID of the branch that has lent the connection. */
  readonly #borrower: string | undefined
  #isReleased = false
  #mustClose = false
  /** The error of a failed SET or RESET. Further statements get it too, because they might run with wrong settings. */
  #failedSetting: unknown
  #open: OpenLocal | undefined
  /** A local transaction has begun outside of global transactions. */
  #isInPlainLocal = false
  /** MySQL's SET TRANSACTION statements, which come before their BEGIN. */
  #settings: string[] = []
  #last: Promise<unknown> = Promise.resolve()
  #queued = 0

  constructor(link: Link, branches: Branches, borrowed?: SharedConnection) {
    this.#link = link
    this.#branches = branches
    this.#shared = borrowed
    this.#letGo = borrowed?.use()
    this.#borrower = this.#branch?.transaction.xid
  }

  get owner(): ManagedTransaction | undefined {
    return this.#open?.branch.transaction
  }

  get #branch(): XaBranch | undefined {
    return this.#shared?.owner as XaBranch | undefined
  }

  get #formerBranch(): XaBranch | undefined {
    return this.#shared?.formerOwner as XaBranch | undefined
  }

  #read(text: string): Sql {
    return readSql(text, this.#branches.engine.dialect)
  }

  passes(sql: string): boolean {
    if (this.#failedSetting) return false
    if (
      this.#queued > 0 ||
      this.#isReleased ||
      this.#open ||
      this.#isShared ||
      this.#branches.transactions.place().transaction
    )
      return false
    this.#notePlain(this.#read(sql))
    return true
  }

  get #isShared(): boolean {
    return this.#shared !== undefined && (this.#shared.owner !== undefined || this.#shared.users > 1)
  }

  run(sql: string, send: Send, isStream = false): Promise<unknown> {
    if (this.#isReleased) return Promise.reject(unsupported('the connection has been released'))
    const transaction = this.#branches.transactions.place().transaction ?? this.owner
    const stopHolding = transaction && !transaction.isEnded ? transaction.hold() : ignore
    if (this.#open && this.#queued === 1 && kindOf(this.#read(sql)) === 'rollback') this.#open.local.isAbandoned = true
    this.#queued++
    const result = this.#last
      .then(() => (transaction?.isEnded ? this.#awaitOutcome(transaction, this.#read(sql)) : undefined))
      .then(() => this.#step(this.#read(sql), send, isStream))
      .catch((error) => this.#noteFailure(error, this.#read(sql), transaction))
      .finally(() => {
        this.#queued--
        stopHolding()
      })
    this.#last = result.catch(ignore)
    return result
  }

  /**
   * Lets a late statement wait for the outcome. In a participant, a clean-up or the end of a local transaction does not
   * wait, because it would keep the connection from other requests.
   */
  async #awaitOutcome(transaction: ManagedTransaction, sql: Sql): Promise<void> {
    const { transactions } = this.#branches
    if (!transaction.isLauncher && (isEnd(kindOf(sql)) || (await this.#isCleanUp(sql)))) return
    const wait = () => transactions.place().mustWait && transactions.admit(this.#branches.holdFor(transaction))
    // A statement in an open local transaction belongs to its owner, even if the calling code is outside.
    await (transactions.place().transaction ? wait() : transaction.enter(wait))
  }

  async runOnce(
    transaction: ManagedTransaction | undefined,
    sql: string,
    send: Send,
    isStream = false
  ): Promise<unknown> {
    if (transaction && kindOf(this.#read(sql)) !== 'other')
      throw refuse('send BEGIN, COMMIT and ROLLBACK alone, and on a connection instead of the pool', transaction)
    return this.run(sql, send, isStream)
  }

  /**
   * A probe query shows when the stream has ended: the driver sends it only then, and it fails if the stream has
   * failed.
   */
  stream(sql: string, start: () => void): Promise<unknown> {
    const send = () => {
      start()
      return this.#link.send('SELECT 1')
    }
    return this.run(sql, send, true)
  }

  refuse(reason: string): Error {
    this.#mustClose = true
    return refuse(reason, this.#branches.transactions.place().transaction ?? this.owner)
  }

  release(release: (mustClose: boolean) => void, isClosing = false): void {
    if (this.#queued > 0 && !isClosing) return void this.#last.then(() => this.release(release))
    if (this.#isReleased) return
    const open = this.#open
    const branch = open?.branch ?? this.#branch
    if (open || this.#queued > 0)
      branch?.lose(unsupported('a connection was released in the middle of its work', branch.transaction))
    open?.tracked.end(false)
    this.#open = undefined
    this.#settings = []
    if (!this.#shared) return release(this.#mustClose)
    // Until the pool has it back, a second release would give the open branch to another request.
    this.#isReleased = true
    // The connection stays open for the others, whose statements must not end up in this local transaction.
    if (this.#isInPlainLocal && this.#isShared) this.#link.send('ROLLBACK').catch(this.#link.destroy)
    this.#shared.session.forget(this)
    branch?.wake()
    this.#formerBranch?.wake()
    if (isClosing || this.#mustClose) this.#shared.mustClose = true
    this.#giveBack = () => {
      this.#isReleased = false
      release(false)
    }
    this.#letGo!()
    this.#shared = undefined
  }

  async #step(sql: Sql, send: Send, isStream: boolean): Promise<unknown> {
    const { engine, catalog, transactions } = this.#branches
    const transaction = transactions.place().transaction ?? this.owner
    const kind = kindOf(sql)
    if (this.#failedSetting && !(transaction && isEnd(kind))) throw this.#failedSetting
    if (!transaction || (this.#isInPlainLocal && isEnd(kind))) return this.#stepOutside(sql, send, isStream)
    if (isEnd(kind)) return this.#end(kind === 'commit').then(() => resultOf(engine.dialect, kind.toUpperCase()))
    // On a closed connection, the driver's error would not tell the loan that its borrower has been refused.
    if (transaction.isEnded && (await this.#isCleanUp(sql)) && !this.#shared?.isClosed) return send()
    this.#branches.assertInTime(transaction, sql.text)
    const branch = this.#branches.branchOf(transaction)
    const refusal = this.#refusalOf(sql, kind, branch)
    if (refusal) throw refuse(refusal, transaction)
    // These two refusals do not make the transaction rollback-only, because the statements achieve nothing on a plain
    // pool either.
    if (!this.#open && sql.savepoints.length > 0)
      throw unsupported('a savepoint needs a local transaction', transaction)
    if (this.#open?.isReadOnly && sql.isWriting) throw unsupported('this local transaction is read-only', transaction)
    branch.adopt(this.#share())
    if (kind !== 'other') return this.#control(branch, sql, kind)
    this.#open?.tracked.noteStatement(sql)
    if (!sql.isPlainRead) transactions.extending(transaction.xid)
    const local = this.#open?.local
    const effects = await catalog.effectsOf(sql, send.values)
    if (locksSession(sql, effects))
      throw refuse(
        'a lock of the session would be released before the commit: lock a row, or use pg_advisory_xact_lock',
        transaction
      )
    return branch.run({ user: this, local, sql, effects, send, isStream })
  }

  async #stepOutside(sql: Sql, sendAsItIs: Send, isStream: boolean): Promise<unknown> {
    const send = () => {
      if (this.#isReleased) throw unsupported('the connection has been released')
      this.#notePlain(sql)
      return sendAsItIs()
    }
    if (!this.#isShared) return send()
    const branch = this.#formerBranch
    if (this.#branch || !branch)
      throw unsupported('this connection belongs to a global transaction: take another one outside')
    const effects = await this.#branches.catalog.effectsOf(sql)
    if (locksSession(sql, effects))
      throw unsupported('the connections of a request share a session, and so its locks: take another connection')
    return branch.runAfterEnd({ user: this, local: undefined, sql, effects, send, isStream })
  }

  /**
   * Whether the statement only resets settings, as a `finally` block does after the reply or after a failure. That is
   * not work of the transaction.
   */
  async #isCleanUp(sql: Sql): Promise<boolean> {
    if (sql.effects.tables.length > 0 || !(await this.#branches.catalog.effectsOf(sql)).onlySets) return false
    await this.#branch?.ended()
    return !this.#open && !this.#isReleased && !this.#isShared
  }

  async #noteFailure(error: unknown, sql: Sql, transaction: ManagedTransaction | undefined): Promise<never> {
    const isOver = transaction !== undefined && (transaction.isEnded || transaction.isRollbackOnly)
    const isCleanUp = isOver && (await this.#branches.catalog.effectsOf(sql)).settings.length > 0
    this.#mustClose ||= isCleanUp || isRefusal(error)
    if (this.#shared) this.#shared.mustClose ||= this.#mustClose
    if (isCleanUp && this.#borrower === transaction.xid && !this.#isInPlainLocal) this.#failedSetting = error
    throw error
  }

  #refusalOf(sql: Sql, kind: Kind, branch: XaBranch): string | undefined {
    const open = this.#open
    if (this.#isInPlainLocal || (open && open.branch !== branch))
      return 'the local transaction of this connection began outside of this global transaction'
    if (sql.statements.some((one) => HIDDEN_SETTING.test(one)))
      return 'choose the isolation level with BEGIN or SET TRANSACTION, or when the pool opens a connection'
    if (kind === 'unsupported' || kind === 'prepare' || (open && kind === 'begin'))
      return 'send BEGIN, COMMIT and ROLLBACK alone and in their simple forms, and do not nest them'
    if (!open && kind === 'other' && this.#settings.length > 0) return 'SET TRANSACTION must be followed by BEGIN'
  }

  async #control(branch: XaBranch, sql: Sql, kind: Kind): Promise<unknown> {
    const { engine, locals } = this.#branches
    this.#settings.push(sql.statements.join(' '))
    if (kind === 'begin') {
      const local = new Local()
      await branch.beginLocal(local)
      this.#open = { local, branch, tracked: locals.begin(branch.transaction), isReadOnly: false }
      this.#open.tracked.delayCommit(branch.lockTimeout)
    }
    const open = this.#open
    if (open) {
      for (const text of this.#settings.splice(0)) {
        open.local.level = levelIn(text) ?? open.local.level
        open.isReadOnly ||= /read only/i.test(text)
      }
    }
    return resultOf(engine.dialect, kind === 'begin' ? 'BEGIN' : 'SET')
  }

  async #end(isCommit: boolean): Promise<void> {
    const open = this.#open
    this.#open = undefined
    await open?.branch.endLocal(open.local, isCommit).finally(() => open.tracked.end(isCommit))
  }

  /**
   * A connection that was taken before the transaction becomes the connection of its branch, so that its session's
   * settings apply.
   */
  #share(): SharedConnection {
    if (!this.#shared) {
      this.#shared = new SharedConnection((use) => use(this.#link).then(() => this.#giveBack!()))
      this.#shared.session.isInherited = true
      this.#letGo = this.#shared.use()
    }
    return this.#shared
  }

  #notePlain(sql: Sql): void {
    this.#branches.noteOutside(sql.text)
    this.#isInPlainLocal = sql.leavesOpen ?? this.#isInPlainLocal
    if (!this.#shared) return
    this.#shared.session.isInherited = true
    this.#shared.session.reserveFor(this.#isInPlainLocal || kindOf(sql) === 'setting' ? this : undefined)
  }
}

/**
 * Whether the statement takes a session-level lock. A routine that also releases its lock is allowed, because it does
 * that before the commit on a plain pool too.
 */
function locksSession(sql: Sql, withHidden: Effects): boolean {
  const calls = (effects: Effects, names: RegExp) => [...effects.calls].some((name) => names.test(name))
  return calls(sql.effects, SESSION_LOCK) || (calls(withHidden, SESSION_LOCK) && !calls(withHidden, SESSION_UNLOCK))
}

/** A cache, because each statement is asked for its kind several times. */
const knownKinds = new WeakMap<Sql, Kind>()
const kindOf = (sql: Sql): Kind => knownKinds.getOrInsertComputed(sql, findKind)

function findKind({ statements, kinds }: Sql): Kind {
  const [first = 'other', ...rest] = kinds.map((kind, i) => (SETTING.test(statements[i]!) ? 'setting' : kind))
  const mayFollow = first === 'begin' ? 'setting' : first === 'other' && 'other'
  return rest.every((kind) => kind === mayFollow) ? first : 'unsupported'
}
