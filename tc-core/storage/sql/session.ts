// One connection to a server that accepts writes, from its login to its end.
import { Socket } from 'node:net'
import { systemRuntime } from '../../base/runtime.ts'
import { withDeadline } from '../../base/timing.ts'
import { StorageError } from '../common/port.ts'
import type { Connection, Dialect } from './dialect.ts'
import type { Server, SqlAddress } from './url.ts'

const CONNECT_MS = 5_000
const KEEP_ALIVE_MS = 32_000
const END_MS = 500
/** How often a deadline begins again because the server has sent something. */
const MAX_EXTENSIONS = 8

export async function refuseReadOnly(connection: Connection): Promise<void> {
  if (await connection.isReadOnly()) throw new StorageError('the server is read-only', { kind: 'read-only' })
}

export class Session {
  readonly server: Server
  /** Set by `open`. */
  connection!: Connection
  readonly #onDrop: () => void
  #socket: Socket | null = null
  #isDropped = false

  constructor(server: Server, onDrop: () => void) {
    this.server = server
    this.#onDrop = onDrop
  }

  get isOpen(): boolean {
    return this.connection !== undefined && !this.#socket!.destroyed
  }

  async open(dialect: Dialect, address: SqlAddress, ms = CONNECT_MS): Promise<void> {
    try {
      await this.unlessSilent(ms, this.#login(dialect, address), () => {
        throw new Error(`${this.server.host} did not answer within ${ms} ms`)
      })
    } catch (error) {
      await this.end()
      throw error
    }
  }

  /**
   * Like withDeadline, but the time begins again if the server has sent anything. A login or a retry has many round
   * trips. With one deadline for all, a server that is fast enough for appends could be too slow to recover.
   */
  async unlessSilent<T>(ms: number, work: Promise<T>, onSilence: () => never, left = MAX_EXTENSIONS): Promise<T> {
    const [socket, bytes] = [this.#socket, this.#socket?.bytesRead]
    return withDeadline(systemRuntime, ms, work, () => {
      const hasAnswered = this.#socket !== socket || socket?.bytesRead !== bytes
      return hasAnswered && left > 0 ? this.unlessSilent(ms, work, onSilence, left - 1) : onSilence()
    })
  }

  async #login(dialect: Dialect, address: SqlAddress): Promise<void> {
    const { tlsMode } = address
    const attempt = async (isEncrypted: boolean) => {
      this.#socket?.destroy()
      if (this.#isDropped) throw new Error('the store is closed')
      this.#socket = new Socket().on('error', () => {}).setKeepAlive(true, KEEP_ALIVE_MS)
      return dialect.connect(this.#socket, this.server, address, isEncrypted)
    }
    this.connection = await attempt(tlsMode !== 'disable' && !this.server.host.startsWith('/')).catch((error: Error) =>
      tlsMode === 'prefer' && dialect.kindOf(error) === 'no-tls' ? attempt(false) : Promise.reject(error)
    )
    // A replica may be far behind, which would look like lost data.
    await refuseReadOnly(this.connection)
  }

  drop(): void {
    this.#isDropped = true
    this.#socket?.destroy(new Error('the connection to the database was closed'))
    this.#onDrop()
  }

  async end(): Promise<void> {
    if (this.isOpen) await withDeadline(systemRuntime, END_MS, this.connection.end()).catch(() => {})
    this.drop()
  }
}
