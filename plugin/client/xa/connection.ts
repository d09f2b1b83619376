// A connection as the application sees it. In a global transaction, its BEGIN and COMMIT never reach the database.
import type { LocalTransaction, LocalTransactions } from '../databases/local-transactions.ts'
import {
  hasWords,
  isPlainRead,
  isWriting,
  type Kind,
  kindsOf,
  leavesOpen,
  statementsOf
} from '../databases/statements.ts'
import type { ManagedTransaction, Transactions } from '../transactions/transaction.ts'
import { type Interceptor, type Send, unsupported } from '../wrapping/mode.ts'
import { Local, type XaBranch } from './branch.ts'
import { type Engine, type Link, levelIn } from './engine.ts'
import { SharedConnection } from './shared-connection.ts'

/** What a connection needs from its pool. */
export interface Branches {
  readonly engine: Engine
  readonly transactions: Transactions
  readonly locals: LocalTransactions
  branchOf(transaction: ManagedTransaction): XaBranch
  /** The calling code sends this outside of any global transaction. */
  noteOutside(sql: string): void
}

interface OpenLocal {
  readonly local: Local
  readonly branch: XaBranch
  readonly tracked: LocalTransaction
  isReadOnly: boolean
}

const SETTING = /^set (local )?transaction (?!snapshot)/i
const HIDDEN_SETTING = /^set (session (characteristics|transaction)|.*\b\w*transaction_(isolation|read_only))\b/i
const SAVEPOINT = /^(savepoint|release|rollback)\b/i
const SESSION_LOCK = /\b(pg_(try_)?advisory_lock(_shared)?|get_lock)\s*\(/i

const ignore = () => {}

export class XaConnection implements Interceptor {
  readonly #branches: Branches
  readonly #link: Link
  #shared: SharedConnection | undefined
  #letGo: (() => void) | undefined
  /** For a connection that the application has taken from the original pool. */
  #giveBack: (() => void) | undefined
  #isReleased = false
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
  }

  get owner(): ManagedTransaction | undefined {
    return this.#open?.branch.transaction
  }

  passes(sql: string): boolean {
    if (this.#queued > 0 || this.#isReleased || this.#open || this.#isShared || this.#branches.transactions.current())
      return false
    this.#notePlain(sql)
    return true
  }

  get #isShared(): boolean {
    return this.#shared !== undefined && (this.#shared.owner !== undefined || this.#shared.users > 1)
  }

  run(sql: string, send: Send, isStream = false): Promise<unknown> {
    if (this.#isReleased) return Promise.reject(unsupported('the connection has been released'))
    const transaction = this.#branches.transactions.current() ?? this.owner
    const stopHolding = transaction && !transaction.isEnded ? transaction.hold() : ignore
    this.#queued++
    const result = this.#last
      .then(() => transaction?.committing)
      .then(() => this.#step(sql, send, isStream))
      .finally(() => {
        this.#queued--
        stopHolding()
      })
    this.#last = result.catch(ignore)
    return result
  }

  async runOnce(
    transaction: ManagedTransaction | undefined,
    sql: string,
    send: Send,
    isStream = false
  ): Promise<unknown> {
    if (transaction && this.#kindOf(sql) !== 'other')
      throw unsupported('send BEGIN, COMMIT and ROLLBACK alone, and on a connection instead of the pool', transaction)
    return this.run(sql, send, isStream)
  }

  /** The driver sends the next statement when the stream has ended, and that fails if the stream has. */
  stream(sql: string, start: () => void): Promise<unknown> {
    const send = () => {
      start()
      return this.#link.send('SELECT 1')
    }
    return this.run(sql, send, true)
  }

  release(release: (mustClose: boolean) => void, isClosing = false): void {
    if (this.#queued > 0 && !isClosing) return void this.#last.then(() => this.release(release))
    if (this.#isReleased) return
    const open = this.#open
    const branch = open?.branch ?? (this.#shared?.owner as XaBranch | undefined)
    if (open || this.#queued > 0)
      branch?.lose(unsupported('a connection was released in the middle of its work', branch.transaction))
    open?.tracked.end(false)
    this.#open = undefined
    this.#settings = []
    if (!this.#shared) return release(false)
    // Until the pool has it back, a second release would give the open branch to another request.
    this.#isReleased = true
    this.#shared.session.forget(this)
    if (isClosing) this.#shared.mustClose = true
    this.#giveBack = () => {
      this.#isReleased = false
      release(false)
    }
    this.#letGo!()
    this.#shared = undefined
  }

  async #step(sql: string, send: Send, isStream: boolean): Promise<unknown> {
    const { engine, transactions } = this.#branches
    const transaction = transactions.current() ?? this.owner
    const kind = this.#kindOf(sql)
    const isEnd = kind === 'commit' || kind === 'rollback'
    if (!transaction || (this.#isInPlainLocal && isEnd)) {
      if (this.#isShared) throw unsupported('this connection belongs to a global transaction: take another one outside')
      this.#notePlain(sql)
      return send()
    }
    if (isEnd) return this.#end(kind === 'commit').then(() => engine.resultOf(kind.toUpperCase()))
    transaction.assertOpen()
    const branch = this.#branches.branchOf(transaction)
    const refusal = this.#refusalOf(sql, kind, branch)
    if (refusal) throw unsupported(refusal, transaction)
    const { session } = branch.adopt(this.#share())
    if (kind !== 'other') return this.#control(branch, sql, kind)
    this.#open?.tracked.noteStatement(sql)
    if (!isPlainRead(sql, engine.dialect)) transactions.extending(transaction.xid)
    const sendIfAdmitted = () => {
      const refusal = session.admit(this, sql, engine.dialect)
      return refusal ? Promise.reject(unsupported(refusal, transaction)) : send()
    }
    return branch.run(this.#open?.local, sql, sendIfAdmitted, isStream)
  }

  #refusalOf(sql: string, kind: Kind, branch: XaBranch): string | undefined {
    const { dialect } = this.#branches.engine
    const open = this.#open
    const statements = statementsOf(sql, dialect)
    if (this.#isInPlainLocal || (open && open.branch !== branch))
      return 'the local transaction of this connection began outside of this global transaction'
    if (statements.some((one) => HIDDEN_SETTING.test(one)))
      return 'choose the isolation level with BEGIN or SET TRANSACTION, or when the pool opens a connection'
    if (kind === 'unsupported' || kind === 'prepare' || (open && kind === 'begin'))
      return 'send BEGIN, COMMIT and ROLLBACK alone and in their simple forms, and do not nest them'
    if (!open && statements.some((one) => SAVEPOINT.test(one))) return 'a savepoint needs a local transaction'
    if (!open && kind === 'other' && this.#settings.length > 0) return 'SET TRANSACTION must be followed by BEGIN'
    if (open?.isReadOnly && isWriting(sql, dialect)) return 'this local transaction is read-only'
    if (hasWords(sql, dialect, SESSION_LOCK))
      return 'a lock of the session would be released before the commit: lock a row, or use pg_advisory_xact_lock'
  }

  async #control(branch: XaBranch, sql: string, kind: Kind): Promise<unknown> {
    const { engine, locals } = this.#branches
    this.#settings.push(statementsOf(sql, engine.dialect).join(' '))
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
    return engine.resultOf(kind === 'begin' ? 'BEGIN' : 'SET')
  }

  async #end(isCommit: boolean): Promise<void> {
    const open = this.#open
    this.#open = undefined
    await open?.branch.endLocal(open.local, isCommit).finally(() => open.tracked.end(isCommit))
  }

  /** A connection from before the transaction becomes that of its branch, so that its session's settings apply. */
  #share(): SharedConnection {
    if (!this.#shared) {
      this.#shared = new SharedConnection((use) => use(this.#link).then(() => this.#giveBack!()))
      this.#letGo = this.#shared.use()
    }
    return this.#shared
  }

  #kindOf(sql: string): Kind {
    const { dialect } = this.#branches.engine
    const statements = statementsOf(sql, dialect)
    const [first = 'other', ...rest] = kindsOf(sql, dialect).map((kind, i) =>
      SETTING.test(statements[i]!) ? 'setting' : kind
    )
    const mayFollow = first === 'begin' ? 'setting' : first === 'other' && 'other'
    return rest.every((kind) => kind === mayFollow) ? first : 'unsupported'
  }

  #notePlain(sql: string): void {
    this.#branches.noteOutside(sql)
    this.#isInPlainLocal = leavesOpen(sql, this.#branches.engine.dialect) ?? this.#isInPlainLocal
  }
}
