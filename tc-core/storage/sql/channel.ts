// One connection to the server that accepts writes, and the calls that wait for it. After any failure it is destroyed, so that the next call resolves the
// name again. A statement is never cancelled: PostgreSQL would then show a commit that its standby does not have.

import { Socket } from 'node:net'
import { systemRuntime } from '../../base/runtime.ts'
import { withDeadline } from '../../base/timing.ts'
import { StorageError } from '../common/port.ts'
import type { Connection, Dialect } from './dialect.ts'
import type { Logins } from './logins.ts'
import type { Server, SqlAddress } from './url.ts'

const CONNECT_MS = 5_000
/** Doubles with each call that gets no answer, because each leaves a busy session behind at the server. */
const CALL_MS = 2_000
const MAX_CALL_MS = 32_000
const END_MS = 500
/** The least time between two attempts to connect. Each costs the server a process or a thread. */
const RECONNECT_MS = 200

export async function refuseReadOnly(connection: Connection): Promise<void> {
  if (await connection.isReadOnly()) throw new Error('the server is read-only')
}

export class Channel {
  /** The server that is in use, or is tried next. */
  server: Server
  readonly #dialect: Dialect
  readonly #address: SqlAddress
  readonly #logins: Logins
  #socket: Socket | null = null
  #connection: Connection | null = null
  #queue: Promise<unknown> = Promise.resolve()
  #failure: StorageError | null = null
  #callMs = CALL_MS
  #connectedAt = 0
  #isClosed = false

  constructor(dialect: Dialect, address: SqlAddress, logins: Logins) {
    this.#logins = logins
    this.#dialect = dialect
    this.#address = address
    this.server = address.servers[0]!
  }

  /** Runs after all earlier calls, and fails with them, so that none pile up. Rejects with StorageError. */
  run<T>(work: (connection: Connection) => Promise<T>, ms?: number): Promise<T> {
    const before = this.#failure
    const result = this.#queue.then(() =>
      this.#failure === before ? this.#run(work, ms) : Promise.reject(this.#failure)
    )
    this.#queue = result.catch(() => {})
    return result
  }

  async #run<T>(work: (connection: Connection) => Promise<T>, ms = this.#callMs): Promise<T> {
    try {
      if (!this.#connection || this.#socket!.destroyed)
        this.#connection = await this.#logins.attempt(() => this.#connect())
      const result = await withDeadline(systemRuntime, ms, work(this.#connection), () => {
        this.#callMs = Math.min(2 * ms, MAX_CALL_MS)
        throw new Error(`the database did not answer within ${ms} ms`)
      })
      this.#callMs = Math.max(CALL_MS, this.#callMs / 2)
      return result
    } catch (cause) {
      this.drop()
      const { message, code } = cause as NodeJS.ErrnoException
      throw (this.#failure = new StorageError(message || code, { cause }))
    }
  }

  async #connect(): Promise<Connection> {
    const pause = this.#connectedAt + RECONNECT_MS - systemRuntime.steady()
    if (pause > 0 && !this.#isClosed) await systemRuntime.sleep(pause)
    this.#connectedAt = systemRuntime.steady()
    const { servers } = this.#address
    let failure: Error | undefined
    for (const _ of servers) {
      try {
        return await withDeadline(systemRuntime, CONNECT_MS, this.#open(this.server), () => {
          throw new Error(`${this.server.host} did not answer within ${CONNECT_MS} ms`)
        })
      } catch (error) {
        // A refused login says more than a server that is down.
        if (!failure || this.#dialect.kindOf(failure) === null) failure = error as Error
        this.server = servers[(servers.indexOf(this.server) + 1) % servers.length]!
      }
    }
    throw failure
  }

  async #open(server: Server): Promise<Connection> {
    const { tlsMode } = this.#address
    const attempt = async (isEncrypted: boolean) => {
      this.drop()
      if (this.#isClosed) throw new Error('the store is closed')
      this.#socket = new Socket().on('error', () => {}).setKeepAlive(true, MAX_CALL_MS)
      return this.#dialect.connect(this.#socket, server, this.#address, isEncrypted)
    }
    const connection = await attempt(tlsMode !== 'disable' && !server.host.startsWith('/')).catch((error: Error) =>
      tlsMode === 'prefer' && this.#dialect.kindOf(error) === 'no-tls' ? attempt(false) : Promise.reject(error)
    )
    // A replica may be far behind, which would look like lost data.
    await refuseReadOnly(connection)
    return connection
  }

  drop(): void {
    this.#socket?.destroy(new Error('the connection to the database was closed'))
    this.#connection = null
  }

  async close(): Promise<void> {
    this.#isClosed = true
    if (this.#connection)
      await withDeadline(
        systemRuntime,
        END_MS,
        this.#connection.end().catch(() => {})
      )
    this.drop()
  }
}
