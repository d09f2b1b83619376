// A pool of `pg` whose statements take part in the global transaction of the code that sends them.
import type { EventEmitter } from 'node:events'
import { ownUse } from '../../databases/plain-pool.ts'
import { deliver, inCallerContext, withMembers } from '../../databases/wrap.ts'
import { AtConnection, type Branches, trackStatement, unsupported } from '../common/connection.ts'
import { type CapturedClient, type CaptureOptions, PgCapture } from './capture.ts'

interface Config {
  readonly text?: string
  readonly callback?: unknown
  readonly submit?: unknown
  handleError?(error: unknown, connection: unknown): void
  /** Of pg-query-stream. */
  readonly cursor?: Config
}

type Arguments = [config: string | Config, values?: unknown, callback?: unknown]
type Connected = (error: unknown, client?: Client, release?: (error?: unknown) => void) => void

interface Client extends CapturedClient, EventEmitter {
  readonly connection: unknown
  query(...args: Arguments): Promise<never>
  release(error?: unknown): void
}

export interface Pool {
  connect(callback?: Connected): Promise<Client>
  query(...args: Arguments): Promise<unknown>
}

const ignore = () => {}

/** @returns the members that replace those of the pool */
export function poolMembers(pool: Pool, branches: Branches, options: CaptureOptions) {
  // The wrapper of a client stays the same, because ORMs recognize their connections by it.
  const known = new WeakMap<Client, { connection: AtConnection; wrapper: Client }>()

  function wrapped(client: Client) {
    let entry = known.get(client)
    if (!entry) {
      const connection = new AtConnection(new PgCapture(client, options), branches, 'postgres')
      entry = { connection, wrapper: withMembers(client, clientMembers(client, connection)) }
      known.set(client, entry)
    }
    return entry
  }

  return {
    connect(callback?: Connected) {
      if (!callback) return ownUse(() => pool.connect()).then((client) => wrapped(client).wrapper)
      const connected: Connected = (error, client, release) => {
        const wrapper = client && wrapped(client).wrapper
        callback(error, wrapper, wrapper?.release ?? release)
      }
      return ownUse(() => pool.connect(inCallerContext(connected)))
    },

    query(...args: Arguments) {
      const text = String((args[0] as Config)?.text ?? args[0])
      if (!branches.current() && !branches.lockCheckFor(text)) {
        branches.noteOutside(text)
        return pool.query(...withBoundCallback(args))
      }
      const { sql, callback, send, isStream } = queryOf(args)
      const result = trackStatement(branches, sql, async (transaction) => {
        if (isStream) throw unsupported('a cursor or a stream needs a client of its own', transaction)
        const client = await ownUse(() => pool.connect())
        const { connection, wrapper } = wrapped(client)
        // Without a listener, a connection that breaks ends the process. The statement reports the error.
        client.on('error', ignore)
        return connection.runOnce(transaction, sql, send(client)).finally(() => {
          wrapper.release()
          client.off('error', ignore)
        })
      })
      return deliver(result, callback)
    }
  }
}

function clientMembers(client: Client, connection: AtConnection) {
  return {
    query(...args: Arguments) {
      const { sql, callback, send, isStream } = queryOf(args)
      if (connection.passes(sql, isStream)) return client.query(...withBoundCallback(args))
      if (!isStream) return deliver(connection.run(sql, send(client)), callback)
      const bound = withBoundCallback(args)
      if (!connection.isBehindCommit) {
        connection.checkStream(sql)
        return client.query(...bound)
      }
      const stream = args[0] as Config
      connection
        .run(sql, async () => void client.query(...bound))
        .catch((error) => stream.handleError?.(error, client.connection))
      return stream
    },

    // The pool gives the client a new function for each use.
    get release() {
      const { release } = client
      return (error?: unknown) => connection.release((mustClose) => release(error || mustClose), Boolean(error))
    }
  }
}

function queryOf([config, values, last]: Arguments) {
  const { callback: own, ...rest }: Config =
    typeof config === 'string' ? { text: config } : { ...config, text: config?.text }
  const callback = [last, values, own].find((one) => typeof one === 'function')
  const isStream = typeof (config as Config)?.submit === 'function'
  const send = (client: Client) => () =>
    client.query(own ? rest : config, typeof values === 'function' ? undefined : values)
  return { sql: String(rest.text ?? rest.cursor?.text ?? ''), callback, send, isStream }
}

function withBoundCallback([config, values, callback]: Arguments): Arguments {
  const own = typeof config === 'object' && !config?.submit && config?.callback
  return [
    own ? { ...config, callback: inCallerContext(own) } : config,
    inCallerContext(values),
    inCallerContext(callback)
  ]
}
