// A pool of `mysql2` whose statements take part in the global transaction of the code that sends them.
import { assertBorrowed } from '../../../tc-core/base/borrowed.ts'
import { unsupportedVersion } from '../common/errors.ts'
import { argumentsAtCall } from '../databases/arguments.ts'
import { READ_ONLY } from '../databases/mysql.ts'
import type { Callback, ConnectionConfig, Pool } from '../databases/mysql-driver.ts'
import { ownUse, PLAIN_POOL } from '../databases/plain-pool.ts'
import { deliver, inCallerContext, withMembers } from '../databases/wrap.ts'
import { Loan, watched } from './loan.ts'
import type { Interceptor, Mode, Send } from './mode.ts'
import { type Arguments, type Command, callbackOf, callPlainly, Statement, withCallback } from './mysql-statement.ts'
import type { PausableConnection } from './row-flow.ts'

type Method = 'query' | 'execute'
type Sender = Record<Method, (...args: Arguments) => Command>

type Call = (on: Connection, ...args: Arguments) => Command

interface Connection extends Sender, PausableConnection {
  readonly config: ConnectionConfig & { readonly gracefulEnd?: boolean }
  format(sql: string, values: unknown, namedPlaceholders?: boolean): string
  prepare(options: unknown, callback?: Callback): unknown
  changeUser(...args: unknown[]): unknown
  reset(...args: unknown[]): unknown
  promise(promiseClass?: unknown): unknown
  release(): void
  end(callback?: unknown): void
  destroy(): void
}

interface Prepared {
  readonly query: string
  execute(values?: unknown, callback?: unknown): Command
}

export function checkMysqlInternals(pool: Pool): void {
  assertBorrowed('mysql2', pool, ['_allConnections', '_freeConnections'], unsupportedVersion)
  const command = commandOf(pool, [{ sql: '' }])
  assertBorrowed('mysql2', command, ['_queryOptions', '_streamFactory', '_connection'], unsupportedVersion)
}

/** @returns the members that replace those of `given`, which is `pool` or its form with promises */
export function mysqlMembers(given: object, pool: Pool, mode: Mode): Record<string, unknown> {
  const { transactions } = mode
  // The wrapper of a connection stays the same, because ORMs recognize their connections by it.
  const known = new WeakMap<Connection, WrappedConnection>()

  function getConnection(callback: (error: unknown, connection?: WrappedConnection) => void): void {
    // Late work takes its connection only after the outcome, because the caller may need one before it can decide.
    if (transactions.place().mustWait) return void transactions.admit(() => getConnection(callback))
    const borrowed = mode
      .borrow?.()
      ?.then((one) => new BorrowedConnection(one.connection as Connection, pool, mode, one.interceptor))
    if (borrowed) return void deliver(borrowed, callback)
    const connected: Callback = (error, result) => {
      const connection = result as Connection
      if (error) return callback(error)
      if (!known.has(connection)) known.set(connection, new WrappedConnection(connection, pool, mode))
      callback(null, known.get(connection))
    }
    ownUse(() => pool.getConnection(connected))
  }

  function send(method: Method, given: Arguments): Command {
    const text = String((given[0] as Command)?.sql ?? given[0])
    transactions.giveUpFailed()
    if (mode.passes(text)) return callPlainly((...args) => (pool as unknown as Sender)[method](...args), given)
    const args = argumentsAtCall(given, pool)
    const statement = new Statement(commandOf(pool, args), callbackOf(args), mode.transactionFor(text))
    const outcome = mode.statement(text, async (transaction) => {
      const wrapped = await new Promise<WrappedConnection>((resolve, reject) =>
        getConnection((error, wrapped) => (error ? reject(error) : resolve(wrapped!)))
      )
      const { connection } = wrapped
      try {
        const send = sendOf(statement, connection, args, (on, ...args) => on[method](...args))
        return await wrapped.interceptor.runOnce(transaction, sqlOf(connection, method, args), send, statement.isStream)
      } catch (error) {
        if (READ_ONLY.includes((error as { errno: number }).errno)) connection.destroy()
        throw error
      } finally {
        wrapped.release()
      }
    })
    return statement.report(watched(mode.current(), outcome))
  }

  const members = {
    getConnection(callback: Callback) {
      transactions.giveUpFailed()
      const lend = (error: unknown, wrapped?: WrappedConnection) => {
        wrapped?.interceptor.lend()
        callback(error, wrapped?.wrapper)
      }
      getConnection(inCallerContext(lend))
    },
    releaseConnection: (connection: Connection) => connection.release(),
    query: (...args: Arguments) => send('query', args),
    execute: (...args: Arguments) => send('execute', args),
    promise: (promiseClass?: unknown): unknown => pool.promise.call(wrapper, promiseClass)
  }
  const wrapper: Pool = withMembers(pool, { ...members, [PLAIN_POOL]: pool })
  if (given === pool) return members
  // The driver's classes with promises only call those with callbacks.
  const promises = pool.promise.call(wrapper, (given as { Promise?: unknown }).Promise)
  const methods = (['getConnection', 'query', 'execute'] as const).map((name) => [name, promises[name].bind(promises)])
  return { ...Object.fromEntries(methods), pool: wrapper }
}

class WrappedConnection {
  readonly connection: Connection
  readonly wrapper: Connection
  interceptor: Loan
  readonly #pool: Pool
  readonly #mode: Mode

  constructor(connection: Connection, pool: Pool, mode: Mode, borrowed?: Interceptor) {
    this.connection = connection
    this.#pool = pool
    this.#mode = mode
    this.interceptor = this.#intercept(borrowed)
    const send = (method: Method, ...args: Arguments) =>
      this.#send(sqlOf(connection, method, args), args, (on, ...args) => on[method](...args))
    const members = {
      query: (...args: Arguments) => send('query', ...args),
      execute: (...args: Arguments) => send('execute', ...args),
      beginTransaction: (callback: unknown) => send('query', 'START TRANSACTION', callback),
      commit: (callback: unknown) => send('query', 'COMMIT', callback),
      rollback: (callback: unknown) => send('query', 'ROLLBACK', callback),
      prepare: (options: unknown, callback?: Callback) => this.#prepare(options, inCallerContext(callback)),
      changeUser: (...args: unknown[]) => this.#reset('changeUser', args),
      reset: (...args: unknown[]) => this.#reset('reset', args),
      promise: (promiseClass?: unknown) => connection.promise.call(this.wrapper, promiseClass),
      release: () => this.release(),
      [Symbol.dispose]: () => this.release(),
      end: (callback: unknown) => this.end(inCallerContext(callback)),
      destroy: () => this.interceptor.release(() => connection.destroy(), true)
    }
    this.wrapper = withMembers(connection, members, borrowed !== undefined)
  }

  #intercept(inner = this.#mode.intercept(this.connection)): Loan {
    return new Loan(inner, this.#mode, 'mysql', () => this.connection.destroy())
  }

  end(callback: unknown): void {
    if (this.interceptor.isTakenBack) void deliver(Promise.resolve(), callback)
    else this.release(() => this.connection.end(callback))
  }

  release(release = () => this.connection.release()): void {
    this.interceptor.release((mustClose) => {
      if (mustClose) this.connection.destroy()
      // With this option, the pool ends a local transaction without a statement that the interceptor could see.
      if (this.#pool.config.resetOnRelease) this.interceptor = this.#intercept()
      release()
    })
  }

  #send(sql: string, given: Arguments, call: Call): Command {
    if (this.interceptor.passes(sql)) return callPlainly((...args) => call(this.connection, ...args), given)
    const args = argumentsAtCall(given, this.connection)
    const transaction = this.#mode.current() ?? this.interceptor.owner
    const statement = new Statement(commandOf(this.#pool, args), callbackOf(args), transaction)
    const send = sendOf(statement, this.connection, args, call)
    return statement.report(this.interceptor.run(sql, send, statement.isStream))
  }

  #prepare(options: unknown, callback: Callback | undefined): unknown {
    return this.connection.prepare(options, (error, result) => {
      const prepared = result as Prepared | undefined
      if (!prepared) return callback?.(error)
      const execute = (values: unknown, callback: unknown) =>
        this.#send(prepared.query, [prepared.query, values, callback], (on, sql, ...rest) =>
          on === this.connection && sql === prepared.query ? prepared.execute(...rest) : on.execute(sql, ...rest)
        )
      callback?.(error, withMembers(prepared, { execute }))
    })
  }

  /** Both methods roll the local transaction back, and clear the variables that our triggers read. */
  #reset(method: 'changeUser' | 'reset', args: unknown[]): unknown {
    if (this.interceptor.passes('ROLLBACK')) return this.connection[method](...args.map(inCallerContext))
    const error = this.interceptor.refuse(
      `${method} cannot be used in a global transaction, nor before the statements and the local transaction of its connection have ended`
    )
    const callback = args.find((one) => typeof one === 'function')
    if (!callback) throw error
    return process.nextTick(callback, error)
  }
}

/** A connection from `Mode.borrow`. Other code may still use it, so `end` must not close it. */
class BorrowedConnection extends WrappedConnection {
  override end(callback: unknown): void {
    this.release()
    void deliver(Promise.resolve(), callback)
  }
}

function sendOf(statement: Statement, connection: Connection, args: Arguments, call: Call): Send {
  const send: Send = (edit, other) => {
    const on = (other as Connection | undefined) ?? connection
    return statement.send(on, (callback) => call(on, ...edited(withCallback(args, callback), edit)))
  }
  return Object.assign(send, { values: valuesOf(args) })
}

function valuesOf([sql, given]: Arguments): unknown {
  return given === undefined || typeof given === 'function' ? (sql as Command)?.values : given
}

function edited([sql, ...rest]: Arguments, edit: Parameters<Send>[0]): Arguments {
  if (!edit) return [sql, ...rest]
  return [typeof sql === 'string' ? edit(sql) : { ...sql, sql: edit(sql.sql!) }, ...rest]
}

/** The text in which statements and tables are looked for. The values of a query can add names to it. */
function sqlOf(connection: Connection, method: Method, [sql, given]: Arguments): string {
  const text = String(typeof sql === 'string' ? sql : sql?.sql)
  const values = valuesOf([sql, given])
  if (method === 'execute' || values === undefined || values === null) return text
  const addsNames = /\?\?|::/.test(text) || hasRawSql(values) || connection.config.queryFormat
  return addsNames ? connection.format(text, values, (sql as { namedPlaceholders?: boolean }).namedPlaceholders) : text
}

/** The driver expands lists of rows, and objects in a list. The limit on the depth ends cycles. */
function hasRawSql(value: unknown, depth = 4): boolean {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return false
  if ('toSqlString' in value) return true
  const parts = value instanceof Map || value instanceof Set ? [...value.values()] : Object.values(value)
  return depth > 0 && parts.some((part) => hasRawSql(part, depth - 1))
}

/**
 * Creates a command of the driver's own class, which has `stream`. A stub of the pool makes it, and never gets a
 * connection to send it on.
 */
function commandOf(pool: Pool, [sql, values]: Arguments): Command {
  if ((sql as Command)._queryOptions) return sql as Command
  const idle = { config: pool.config, getConnection() {} }
  return pool.query.call(idle, sql as object, (typeof values === 'function' ? undefined : values) as never) as Command
}
