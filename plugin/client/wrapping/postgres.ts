// A pool of `pg` whose statements take part in the global transaction of the code that sends them.
import type { EventEmitter } from 'node:events'
import { assertBorrowed } from '../../../tc-core/base/borrowed.ts'
import { unsupportedVersion } from '../common/errors.ts'
import { argumentsAtCall } from '../databases/arguments.ts'
import { ownUse } from '../databases/plain-pool.ts'
import { deliver, inCallerContext, withMembers } from '../databases/wrap.ts'
import { Loan, watched } from './loan.ts'
import { type Interceptor, type Mode, type Send, unsupported } from './mode.ts'
import { queueStream, type Stream } from './postgres-streams.ts'

interface Config {
  readonly text?: string
  readonly values?: unknown
  readonly callback?: unknown
  readonly submit?: unknown
  /** Set by pg-query-stream. */
  readonly cursor?: Config
}

type Arguments = [config: string | Config, values?: unknown, callback?: unknown]
type Connected = (error: unknown, client?: Client, release?: (error?: unknown) => void) => void

interface Client extends EventEmitter {
  readonly connection: unknown
  query(...args: Arguments): Promise<never>
  release(error?: unknown): void
}

export interface Pool {
  connect(callback?: Connected): Promise<Client>
  query(...args: Arguments): Promise<unknown>
}

interface Wrapped {
  readonly client: Client
  readonly interceptor: Loan
  readonly wrapper: Client
}

/** Returns an error for a query that must not reach the mode. Only queries with promises can get one. */
type RefusalOf = (query: unknown) => Error | undefined

const ignore = () => {}

export function checkPgInternals(pool: object): void {
  assertBorrowed('pg', pool, ['_clients', '_pulseQueue'], unsupportedVersion)
}

/** @returns the members that replace those of the pool */
export function pgMembers(pool: Pool, mode: Mode, refusalOf: RefusalOf): Record<string, unknown> {
  const { transactions } = mode
  // The wrapper of a client stays the same, because ORMs recognize their connections by it.
  const known = new WeakMap<Client, Wrapped>()

  function wrapped(client: Client): Wrapped {
    if (!known.has(client)) known.set(client, wrap(client, mode, refusalOf, mode.intercept(client)))
    return known.get(client)!
  }

  // Late work takes its connection only after the outcome, because the caller may need one before it can decide.
  const borrow = (): Promise<Wrapped> | undefined =>
    transactions.place().mustWait
      ? transactions.admit(take)
      : mode
          .borrow?.()
          ?.then(({ connection, interceptor }) => wrap(connection as Client, mode, refusalOf, interceptor, true))
  const take = (): Promise<Wrapped> => borrow() ?? ownUse(() => pool.connect()).then(wrapped)

  return {
    connect(callback?: Connected) {
      transactions.giveUpFailed()
      if (!callback) return take().then(lend)
      const borrowed = borrow()
      if (borrowed)
        return deliver(borrowed.then(lend), (error: unknown, wrapper?: Client) =>
          callback(error ?? undefined, wrapper, wrapper?.release ?? ignore)
        )
      const connected: Connected = (error, client, release) => {
        const wrapper = client && lend(wrapped(client))
        callback(error, wrapper, wrapper?.release ?? release)
      }
      return ownUse(() => pool.connect(inCallerContext(connected)))
    },

    query(...args: Arguments) {
      const config = args[0] as Config
      transactions.giveUpFailed()
      const refusal = refusalOf(config)
      if (refusal) return watched(mode.current(), Promise.reject(refusal))
      if (mode.passes(String(config?.text ?? config), config?.submit !== undefined))
        return pool.query(...withBoundCallback(args))
      const { sql, callback, send, isStream } = queryOf(argumentsAtCall(args, pool))
      const result = mode.statement(sql, async (transaction) => {
        if (isStream) throw unsupported('a cursor or a stream needs a client of its own', transaction)
        const { client, interceptor, wrapper } = await take()
        // Without a listener, a connection that breaks ends the process. The statement reports the error.
        client.on('error', ignore)
        let fatal: unknown
        try {
          return await interceptor.runOnce(transaction, sql, send(client))
        } catch (error) {
          // The server closes the connection next, and the pool must not hand it out meanwhile.
          if ((error as { severity?: string })?.severity === 'FATAL') fatal = error
          throw error
        } finally {
          wrapper.release(fatal)
          client.off('error', ignore)
        }
      })
      return deliver(watched(mode.current(), result), callback)
    }
  }
}

function lend({ interceptor, wrapper }: Wrapped): Client {
  interceptor.lend()
  return wrapper
}

function wrap(client: Client, mode: Mode, refusalOf: RefusalOf, inner: Interceptor, isShared = false): Wrapped {
  // The query waits behind a running cursor, whose reader would hang if its connection were closed.
  const close = () =>
    client
      .query('SELECT 1')
      .then(ignore, ignore)
      .then(() => client.release(true))
  const interceptor = new Loan(inner, mode, 'postgres', close)
  return {
    client,
    interceptor,
    wrapper: withMembers(client, clientMembers(client, mode, refusalOf, interceptor), isShared)
  }
}

function clientMembers(client: Client, mode: Mode, refusalOf: RefusalOf, interceptor: Interceptor) {
  return {
    query(...args: Arguments) {
      const { sql, isStream } = queryOf(args)
      const refusal = refusalOf(args[0])
      if (refusal) return watched(mode.current(), Promise.reject(refusal))
      if (interceptor.passes(sql, isStream)) return client.query(...withBoundCallback(args))
      const { callback, send } = queryOf(argumentsAtCall(args, client))
      if (!isStream) return deliver(interceptor.run(sql, send(client)), callback)
      const [stream, bound] = [args[0] as Stream, withBoundCallback(args)]
      queueStream(
        stream,
        client.connection,
        mode.current() ?? interceptor.owner,
        (start) => interceptor.stream(sql, start),
        () => client.query(...bound)
      )
      return stream
    },

    // The pool gives the client a new function for each use.
    get release() {
      const { release } = client
      return (error?: unknown) => interceptor.release((mustClose) => release(error || mustClose), Boolean(error))
    }
  }
}

function queryOf([config, values, last]: Arguments) {
  const { callback: own, ...rest }: Config =
    typeof config === 'string' ? { text: config } : { ...config, text: config?.text }
  const callback = [last, values, own].find((one) => typeof one === 'function')
  const isStream = typeof (config as Config)?.submit === 'function'
  const parameters = Array.isArray(values) ? values : rest.values
  const send = (client: Client): Send => {
    const sendOn: Send = (edit, on = client) =>
      (on as Client).query(
        edit ? { ...rest, text: edit(rest.text!) } : own ? rest : config,
        typeof values === 'function' ? undefined : values
      )
    return Object.assign(sendOn, { values: parameters })
  }
  const sql = sqlOf(String(rest.text ?? rest.cursor?.text ?? ''), parameters)
  return { sql, callback, send, isStream }
}

/**
 * The text that the mode analyzes, but never sends. Simple parameters of `set_config` are filled in, because they can
 * name a setting.
 */
function sqlOf(text: string, values: unknown): string {
  if (!Array.isArray(values) || !/set_config/i.test(text)) return text
  return text.replace(/\$(\d+)/g, (parameter, number) => {
    const value = values[number - 1]
    return typeof value !== 'object' && /^[\w.]+(-\w+)*$|^$/.test(String(value)) ? `'${value}'` : parameter
  })
}

function withBoundCallback([config, values, callback]: Arguments): Arguments {
  const own = typeof config === 'object' && !config?.submit && config?.callback
  return [
    own ? { ...config, callback: inCallerContext(own) } : config,
    inCallerContext(values),
    inCallerContext(callback)
  ]
}
