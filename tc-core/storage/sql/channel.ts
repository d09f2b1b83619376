// One connection to the server that accepts writes, and the calls that wait for it. After any failure it is destroyed,
// so that the next call resolves the name again. A statement is never cancelled: PostgreSQL would then show a commit
// that its standby does not have.

import { systemRuntime } from '../../base/runtime.ts'
import { StorageError } from '../common/port.ts'
import type { Connection, Dialect } from './dialect.ts'
import type { Logins } from './logins.ts'
import type { ServerChoice } from './server-choice.ts'
import type { Session } from './session.ts'

/**
 * Time limit for a call (ms). It doubles with each call that gets no answer, because each leaves a busy session behind
 * at the server.
 */
const CALL_MS = 2_000
const MAX_CALL_MS = 32_000
/** The least time between two attempts to connect. Each costs the server a process or a thread. */
const RECONNECT_MS = 200

export class Channel {
  readonly #dialect: Dialect
  readonly #choice: ServerChoice
  readonly #logins: Logins
  #session: Session | null = null
  #queue: Promise<unknown> = Promise.resolve()
  #failure: StorageError | null = null
  #callMs = CALL_MS
  #connectedAt = 0
  /** A call has got no answer, and none has succeeded since. */
  #wasSilent = false

  constructor(dialect: Dialect, choice: ServerChoice, logins: Logins) {
    this.#dialect = dialect
    this.#choice = choice
    this.#logins = logins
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
      if (!this.#session?.isOpen) this.#session = await this.#logins.attempt(() => this.#connect())
      const { connection } = this.#session
      const unlocked = this.#wasSilent ? connection.refuseLocked?.() : undefined
      const working = unlocked ? unlocked.then(() => work(connection)) : work(connection)
      const result = await this.#session.unlessSilent(ms, working, () => {
        this.#wasSilent = true
        this.#callMs = Math.min(2 * ms, MAX_CALL_MS)
        throw new Error(`the database did not answer within ${ms} ms`)
      })
      this.#callMs = Math.max(CALL_MS, this.#callMs / 2)
      this.#wasSilent = false
      this.#choice.answered()
      return result
    } catch (cause) {
      this.#session?.drop()
      const { message, code } = cause as NodeJS.ErrnoException
      throw (this.#failure = new StorageError(message || code, { cause, kind: this.#dialect.classify(cause as Error) }))
    }
  }

  async #connect(): Promise<Session> {
    this.#session?.drop()
    const pause = this.#connectedAt + RECONNECT_MS - systemRuntime.steady()
    if (pause > 0 && !this.#choice.isClosed) await systemRuntime.sleep(pause)
    this.#connectedAt = systemRuntime.steady()
    return this.#choice.connect()
  }
}
