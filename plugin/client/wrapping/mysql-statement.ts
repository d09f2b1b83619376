// One call of mysql2's `query` or `execute` inside a global transaction. If the statement has a local transaction of
// its own, the caller learns the result only after the local commit.
import type { EventEmitter } from 'node:events'
import type { Callback } from '../databases/mysql-driver.ts'
import { inCallerContext } from '../databases/wrap.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { unsupported } from './mode.ts'
import { type PausableConnection, RowFlow } from './row-flow.ts'

/** What `query` and `execute` return. Without a callback, it emits the rows. */
export interface Command extends EventEmitter {
  readonly sql: string
  readonly values?: unknown
  readonly onResult?: Callback
  readonly _queryOptions?: object
  /** A stream of the rows pauses this. */
  _connection?: unknown
  /** Opens the file that the server asks for in LOAD DATA LOCAL. */
  _streamFactory?: (path: string) => unknown
  stream(options?: object): EventEmitter
}

export type Arguments = [sql: string | Partial<Command>, values?: unknown, callback?: unknown]
/** Passes the statement to the driver. */
export type Start = (callback?: Callback) => Command

export function callbackOf([sql, values, callback]: Arguments): Callback | undefined {
  return [callback, values, (sql as Command)?.onResult].find((one) => typeof one === 'function') as Callback | undefined
}

/** The arguments with another callback. */
export function withCallback([sql, values]: Arguments, callback: Callback | undefined): Arguments {
  const options = (sql as Command)._queryOptions ?? sql
  if (values !== undefined && typeof values !== 'function') return [options, values, callback]
  return [options, callback]
}

/** Calls the driver directly. Callbacks and listeners stay in the context of the caller. */
export function callPlainly(call: (...args: Arguments) => Command, [sql, values, callback]: Arguments): Command {
  const own = (sql as Command)?.onResult
  if (own) Object.assign(sql, { onResult: inCallerContext(own) })
  const command = call(sql, inCallerContext(values), inCallerContext(callback))
  if (command && !command.onResult) command.emit = inCallerContext(command.emit)
  return command
}

export class Statement {
  /** The command that the caller gets. It is never sent, so it emits only what is passed on to it. */
  readonly command: Command
  readonly #callback: Callback | undefined
  readonly #emit: (event: string, ...args: unknown[]) => boolean
  readonly #transaction: ManagedTransaction | undefined
  #stream: EventEmitter | undefined
  #hasRows = false
  #hasOpenedFile = false

  constructor(command: Command, callback: Callback | undefined, transaction: ManagedTransaction | undefined) {
    this.command = command
    this.#transaction = transaction
    const { stream } = command
    command.stream = (options) => (this.#stream = stream.call(command, options))
    this.#callback = inCallerContext(callback)
    this.#emit = inCallerContext(command.emit.bind(command))
  }

  get isStream(): boolean {
    return !this.#callback
  }

  /** Resolves with the arguments of the callback after the error, or with the headers that are still to be emitted. */
  async send(connection: PausableConnection, startPlainly: Start): Promise<unknown[]> {
    // The mode repeats no import that it recognizes, but the text of a statement can hide one.
    if (this.#hasOpenedFile)
      throw unsupported('a statement that has read a local file cannot be repeated after a conflict')
    const start: Start = (callback) => this.#watchFile(startPlainly(callback))
    if (this.#callback)
      return new Promise((resolve, reject) => start((error, ...results) => (error ? reject(error) : resolve(results))))
    if (this.#hasRows) throw unsupported('a statement that has streamed rows cannot be repeated after a conflict')
    const flow = new RowFlow(connection, this.#transaction)
    return this.#emitRows(connection, start, flow).finally(() => flow.end())
  }

  #watchFile(sent: Command): Command {
    const open = sent._streamFactory
    if (open)
      sent._streamFactory = (path) => {
        this.#hasOpenedFile = true
        return open(path)
      }
    return sent
  }

  #emitRows(connection: EventEmitter, start: Start, flow: RowFlow): Promise<unknown[]> {
    return new Promise((resolve, reject) => {
      const headers: unknown[] = []
      let isHeader = false
      // The driver tells only the connection when it breaks during a statement without a callback.
      connection.once('error', reject)
      this.command._connection = flow
      start()
        .on('fields', (fields) => (isHeader = !fields) || this.#emit('fields', fields))
        .on('result', (row, index) => {
          if (isHeader) return headers.push(row)
          this.#hasRows = true
          return flow.failure ?? this.#emit('result', row, index)
        })
        .on('error', reject)
        .on('end', () => {
          connection.off('error', reject)
          if (flow.failure && this.#hasRows) reject(flow.failure)
          else resolve(headers)
        })
    })
  }

  /**
   * Reports the outcome outside of the promise, so that an error of the caller's code is thrown as the driver would. An
   * error without a listener makes the transaction roll back.
   */
  report(outcome: Promise<unknown>): Command {
    const transaction = this.#transaction
    const finish = (error: unknown, results: unknown[] = []) => {
      if (this.#callback) this.#callback(error, ...results)
      else if (!error) for (const header of results) this.#emitHeader(header)
      else if (this.command.listenerCount('error') > 0) this.#emit('error', error)
      this.#emit('end')
    }
    const reported = outcome.then(
      (results) => process.nextTick(finish, null, results),
      (error) => {
        if (!this.#callback && this.command.listenerCount('error') === 0) transaction?.markFailed(error)
        // The launcher reports the rollback, which must not also crash a program that only pipes the stream.
        if (transaction?.signal.aborted || transaction?.isRollbackOnly) this.#stream?.on('error', () => {})
        process.nextTick(finish, error)
      }
    )
    if (!this.#callback && transaction && !transaction.isEnded) void transaction.track(() => reported)
    return this.command
  }

  #emitHeader(header: unknown): void {
    this.#emit('fields', undefined)
    this.#emit('result', header)
  }
}
