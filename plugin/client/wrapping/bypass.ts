// Refuses the work of a global transaction on the original of a wrapped pool, because no rollback would undo it.
// Phase one of an action may use that pool, but must obey its ban on writes (databases/write-ban.ts).
//
// The async context tells whose work it is. But a driver calls back in the context of whichever caller has opened the
// socket, or has released the connection, so the code of another caller could seem to be in that caller's transaction.
// Hence the pool does its own work outside of all transactions.
import { EventEmitter } from 'node:events'
import { unsupportedVersion } from '../common/errors.ts'
import { currentBan, withWriteBan } from '../common/write-ban.ts'
import type { Dialect } from '../databases/database.ts'
import { isOwnUse } from '../databases/plain-pool.ts'
import { inCallerContext, withMembers } from '../databases/wrap.ts'
import { banOn, mayWrite } from '../databases/write-ban.ts'
import type { ManagedTransaction, Transactions } from '../transactions/transaction.ts'
import { noteFailure } from './loan.ts'
import { unsupported } from './mode.ts'

type Method = (...args: unknown[]) => unknown
type Statement = { readonly cursor?: Statement; [option: string]: unknown } | undefined
type Prepared = { readonly query: string; readonly execute: Method }
/** Where pg and mysql2 list the connections of a pool. */
type Pool = { readonly _clients?: readonly object[]; readonly _allConnections?: { toArray(): object[] } }

/** The methods that hand out a connection, that serve the next caller in the queue, and that send a statement. */
const METHODS = {
  postgres: { take: 'connect', serve: '_pulseQueue', send: ['query'] },
  mysql: { take: 'getConnection', serve: 'releaseConnection', send: ['query', 'execute'] }
} as const

const ignore = () => {}
const isFunction = (value: unknown): value is Method => typeof value === 'function'

export class BypassGuard {
  readonly #dialect: Dialect
  readonly #name: string
  readonly #transactions: Transactions
  readonly #restore: (() => void)[]
  /** For each connection that the application has ever taken, whether it is the last that has taken it. */
  readonly #isWithApp = new WeakMap<object, boolean>()

  /**
   * @param pool the original. For mysql2, it is the form with callbacks
   * @param name the method that has wrapped it
   */
  constructor(pool: object, dialect: Dialect, name: 'at' | 'xa', transactions: Transactions) {
    this.#dialect = dialect
    this.#name = name
    this.#transactions = transactions
    const { take, serve } = METHODS[dialect]
    this.#restore = [
      intercept(pool, take, (send, args) => this.#take(send, args)),
      ...[serve, 'emit'].map((name) => intercept(pool, name, (send, args) => this.#outside(() => send(...args))))
    ]
    const { _clients, _allConnections } = pool as Pool
    // The application may hold any of these. An idle one gets its true taker when it is handed out.
    for (const connection of _clients ?? _allConnections!.toArray()) this.#noteTaker(connection, true)
  }

  close(): void {
    for (const restore of this.#restore) restore()
  }

  /**
   * The transaction that the calling code would bypass. An action undoes its work itself. Code that outlasts its
   * transaction, such as a hook that saves a session, is no part of it.
   */
  get #bypassed(): ManagedTransaction | undefined {
    const place = this.#transactions.place()
    return place.kind === 'working' && !place.isInPhaseOne ? place.transaction : undefined
  }

  /** Each query of the pool comes here too. */
  #take(take: Method, [callback]: unknown[]): unknown {
    const isOwn = isOwnUse()
    if (!isOwn) this.#transactions.giveUpFailed()
    const transaction = isOwn ? undefined : this.#bypassed
    if (transaction) {
      const error = this.#refuse(transaction, 'the original pool was used')
      return isFunction(callback) ? process.nextTick(callback, error, undefined, ignore) : Promise.reject(error)
    }
    const note = (connection: unknown) => this.#noteTaker(connection as object | undefined, !isOwn)
    if (!isFunction(callback)) return this.#outside(() => take() as Promise<unknown>).then(note)
    const report = isOwn ? callback : inCallerContext(callback)
    const taken: Method = (error, connection, ...rest) => report(error, note(connection), ...rest)
    return this.#outside(() => take(taken))
  }

  #noteTaker(connection: object | undefined, isApp: boolean): unknown {
    if (!connection) return connection
    const isKnown = this.#isWithApp.has(connection)
    if (isApp || isKnown) this.#isWithApp.set(connection, isApp)
    if (!isApp || isKnown) return connection
    for (const name of METHODS[this.#dialect].send)
      intercept(connection, name, (send, args) => this.#send(connection, send, args))
    if (this.#dialect === 'mysql')
      intercept(connection, 'prepare', (prepare, args) => this.#prepare(connection, prepare, args))
    return connection
  }

  /** A prepared statement of mysql2 is sent past the methods of its connection. */
  #prepare(connection: object, prepare: Method, [options, callback]: unknown[]): unknown {
    if (!isFunction(callback)) return prepare(options)
    const report = inCallerContext(callback)
    return prepare(options, (error: unknown, prepared?: Prepared) => {
      if (!prepared) return report(error)
      const send: Method = (_text, ...args) => prepared.execute(...args)
      const execute: Method = (...args) => this.#send(connection, send, [prepared.query, ...args])
      report(error, withMembers(prepared, { execute }))
    })
  }

  /**
   * A connection that was taken before the transaction may not write in it. All else passes, because a job may keep
   * such a connection for a cursor or a lock while it runs transactions.
   */
  #send(connection: object, send: Method, args: unknown[]): unknown {
    if (!this.#isWithApp.get(connection)) return send(...args)
    this.#transactions.giveUpFailed()
    const transaction = this.#bypassed
    if (!transaction && !currentBan()) return send(...args)
    const statement = args[0] as Statement
    const error = this.#refusalOf(
      String((statement?.cursor ?? statement)?.text ?? statement?.sql ?? statement),
      transaction
    )
    if (error) return this.#fail(args, error)
    // A callback stays in its caller's context, because it may write next. A pool of mysql2 puts it into a command.
    if (statement?.onResult) statement.onResult = inCallerContext(statement.onResult)
    return send(...args.map(inCallerContext))
  }

  #refusalOf(text: string, transaction: ManagedTransaction | undefined): Error | undefined {
    if (!transaction) return banOn(text, this.#dialect)?.refuse()
    if (mayWrite(text, this.#dialect))
      return this.#refuse(transaction, 'a connection of the original pool was used for a write')
  }

  /** Reports the error of a statement as its driver would. */
  #fail(args: unknown[], error: Error): unknown {
    const statement = args[0] as Statement
    const callback = [...args, statement?.callback, statement?.onResult].find(isFunction)
    if (!callback) {
      // The caller expects a stream or a command, and no promise.
      if (statement?.submit || this.#dialect === 'mysql') throw error
      return Promise.reject(error)
    }
    process.nextTick(callback, error)
    if (this.#dialect === 'postgres') return undefined
    // A pool of mysql2 releases the connection when the command ends.
    const command = new EventEmitter()
    process.nextTick(() => command.emit('end'))
    return command
  }

  /** Runs the pool's own work, from which other callers get their callbacks. */
  #outside<T>(work: () => T): T {
    return withWriteBan(undefined, () => this.#transactions.outside(work))
  }

  /** The transaction must not commit without this work, even if the caller catches the error. */
  #refuse(transaction: ManagedTransaction, what: string): Error {
    const error = unsupported(
      `${what} in a global transaction, whose rollback would not undo that: use the pool that ${this.#name}() returns. ` +
        "For work that must commit alone, use another pool, or seata.transaction({ propagation: 'notSupported' }, work)",
      transaction
    )
    transaction.markFailed(error)
    noteFailure(transaction, error)
    return error
  }
}

/** Replaces a method of one object. Returns a function that undoes it. */
function intercept(target: object, name: string, run: (original: Method, args: unknown[]) => unknown): () => void {
  if (!isFunction(Reflect.get(target, name)))
    throw unsupportedVersion(`this version of the driver lacks the method ${name}`)
  const own = Object.hasOwn(target, name) ? (Reflect.get(target, name) as Method) : undefined
  const install = (value: Method) =>
    void Object.defineProperty(target, name, { value, writable: true, configurable: true })
  // An instrumentation may patch the driver's class later.
  const original = (): Method => own ?? Object.getPrototypeOf(target)[name]
  const replacement: Method = (...args) => run(original().bind(target), args)
  install(replacement)
  return () => {
    if (Reflect.get(target, name) !== replacement) return
    if (own) install(own)
    else Reflect.deleteProperty(target, name)
  }
}
