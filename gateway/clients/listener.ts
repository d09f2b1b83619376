// The Seata port: accepts client connections, enforces limits on them, and closes them.

import type { AddressInfo } from 'node:net'
import { type ErrorCode, errorText } from '../../tc-core/base/errors.ts'
import { type Logger, RateLimited } from '../../tc-core/base/logger.ts'
import { type ByteServer, type ByteStream, every, type Runtime } from '../../tc-core/base/runtime.ts'
import { withDeadline } from '../../tc-core/base/timing.ts'
import type { Frame, FrameError } from '../../tc-core/wire/frame.ts'
import { ClientSession, type SessionOwner } from './client-session.ts'
import type { Traffic } from './metrics.ts'

export interface ListenerOptions {
  readonly maxClients: number
  readonly maxInFlight: number
  /** Limits for all clients together: bytes of unfinished frames, and bytes that clients do not read. */
  readonly maxHeld: number
  readonly maxUnread: number
  readonly traffic: Traffic
  readonly logger: Logger
  readonly runtime: Runtime
  /** See GatewayOptions.http. */
  readonly http?: ((stream: ByteStream, first: Buffer) => void) | undefined
  frame(session: ClientSession, frame: Frame): void
  /** The client will not answer this phase-two call. */
  lost(session: ClientSession, id: number): void
  closed(session: ClientSession): void
}

/** A connection without input for this long is closed (ms). Java has the same limit, and its clients are never silent for more than 10 s. */
const IDLE_MS = 15_000
/** If a response's header is not followed by its body within this time (ms), the RM failed while it wrote the response. */
const HEADER_ONLY_MS = 1_000
const SWEEP_MS = 500
const HTTP2_PREFACE = 'PRI * HTTP/2'
/** How requests of HTTP/1 begin. */
const HTTP_METHODS = ['GET ', 'HEAD ', 'POST ', 'PUT ', 'PATCH ', 'DELETE ', 'OPTIONS ']
const LATE_MS = 4 * SWEEP_MS

export class Listener implements SessionOwner {
  readonly maxInFlight: number
  readonly traffic: Traffic
  waiting = 0
  readonly #options: ListenerOptions
  readonly #server: ByteServer
  readonly #sessions = new Set<ClientSession>()
  /** Clients can cause these log lines, so each kind has its own rate limit. */
  readonly #logLimits = new Map<string, RateLimited>()
  #stopSweeps: () => void = () => {}
  #sweptAt = 0
  /** Bytes of unfinished frames, including those of connections that are being closed. */
  #held = 0

  constructor(options: ListenerOptions) {
    this.#options = options
    this.maxInFlight = options.maxInFlight
    this.traffic = options.traffic
    this.#server = options.runtime.server((stream) => this.#accept(stream))
  }

  /** Resolves with the address; rejects if the port cannot be opened. */
  async listen(host: string, port: number): Promise<AddressInfo> {
    const address = await this.#server.listen(port, host, true)
    this.#stopSweeps = every(this.#options.runtime, SWEEP_MS, () => this.#sweep())
    return address
  }

  get sessions(): ReadonlySet<ClientSession> {
    return this.#sessions
  }

  now(): number {
    return this.#options.runtime.steady()
  }

  defer(then: () => void): void {
    this.#options.runtime.defer(then)
  }

  timer(ms: number, then: () => void): void {
    this.#options.runtime.timer(ms, then)
  }

  warn(session: ClientSession, kind: string, text: string): void {
    this.#log(kind, 'warn', { client: session.address, application: session.client?.applicationId }, text)
  }

  #log(kind: string, level: keyof Logger, fields: object, text: string): void {
    let limit = this.#logLimits.get(kind)
    if (!limit) this.#logLimits.set(kind, (limit = new RateLimited()))
    limit.pass(this.now(), (held) => this.#options.logger[level]({ ...fields, held }, text))
  }

  /** Closes the connection, and logs the error. */
  #reject(session: ClientSession, code: ErrorCode, ...details: unknown[]): void {
    session.destroy()
    this.#log(code, 'warn', { code, client: session.address }, errorText(code, ...details))
  }

  #accept(stream: ByteStream): void {
    const { maxClients } = this.#options
    if (this.#sessions.size < maxClients) return void this.#sessions.add(new ClientSession(stream, this))
    stream.destroy()
    const code = 'SEATA_TOO_MANY_CLIENTS'
    this.#log(code, 'warn', { code }, errorText(code, maxClients))
  }

  handOver(session: ClientSession, first: Buffer): boolean {
    const { http } = this.#options
    if (first.toString('latin1', 0, HTTP2_PREFACE.length) === HTTP2_PREFACE) {
      this.#reject(session, 'SEATA_TRANSPORT_UNKNOWN')
      return true
    }
    if (!http || !isHttp(first)) return false
    session.closed = true
    this.closed(session)
    http(session.stream, first)
    return true
  }

  frame(session: ClientSession, frame: Frame): void {
    this.traffic.framesIn++
    this.#options.frame(session, frame)
  }

  headerWithoutBody(session: ClientSession, id: number): void {
    const text = 'the RM sent a header without a body, because its handler failed'
    this.#log('no body', 'warn', { client: session.address, id }, text)
    this.#options.lost(session, id)
  }

  invalidFrame(session: ClientSession, error: FrameError): void {
    this.#reject(session, 'SEATA_FRAME_INVALID', error.message)
  }

  /** The fault ends this connection and not the process, which serves others. */
  failed(session: ClientSession, error: unknown): void {
    session.destroy()
    const fields = { err: error, client: session.address }
    this.#log('fault', 'error', fields, 'a frame could not be handled, so its connection was closed')
  }

  heldChanged(bytes: number): void {
    this.#held += bytes
    const { maxHeld } = this.#options
    if (bytes > 0 && this.#held > maxHeld) this.#closeLargest(maxHeld, 'unfinished requests', ({ held }) => held)
  }

  closed(session: ClientSession): void {
    this.#sessions.delete(session)
    try {
      this.#options.closed(session)
    } catch (error) {
      this.failed(session, error)
    }
  }

  #sweep(): void {
    const now = this.now()
    this.#closeLargest(this.#options.maxUnread, 'unread answers', (session) => session.unread)
    const late = now - this.#sweptAt > LATE_MS
    this.#sweptAt = now
    // After the process was suspended, timers run first, while the clients' bytes still wait in the sockets.
    if (late) return
    for (const session of this.#sessions) {
      session.keepAlive(now)
      if (now - session.receivedAt >= IDLE_MS && !session.paused) this.#closeIdle(session)
      else if (session.headerOnlySince > 0 && now - session.headerOnlySince >= HEADER_ONLY_MS) {
        // If the body still arrives, the frame is complete. If another frame begins instead, the reader notices it.
        session.headerOnlySince = 0
        this.headerWithoutBody(session, session.headerOnly)
      }
    }
  }

  /** Closes the connections that hold most, until the rest stays within `max`. */
  #closeLargest(max: number, what: string, of: (session: ClientSession) => number): void {
    const open = [...this.#sessions].filter((session) => !session.closed)
    let sum = open.reduce((all, session) => all + of(session), 0)
    if (sum <= max) return
    for (const session of open.sort((a, b) => of(b) - of(a))) {
      if (sum <= max) return
      const bytes = of(session)
      this.#reject(session, 'SEATA_TOO_MUCH_HELD', sum, what, max, bytes)
      sum -= bytes
    }
  }

  #closeIdle(session: ClientSession): void {
    session.destroy()
    this.#log('idle', 'info', { client: session.address }, errorText('SEATA_IDLE', IDLE_MS))
  }

  stopAccepting(): void {
    this.#server.close()
  }

  /** Whether a client waits for an answer. With `all`: whether any connection is open. */
  busy(all: boolean): boolean {
    for (const session of this.#sessions) if (all || session.inFlight > 0) return true
    return false
  }

  /** Sends what is left, for at most `ms`, and closes every connection. */
  async close(ms: number): Promise<void> {
    this.#server.close()
    this.#stopSweeps()
    const ends = [...this.#sessions].map((session) => {
      session.end()
      // Not events.once, which rejects if the client is already gone.
      return new Promise<void>((resolve) => session.stream.on('close', resolve))
    })
    await withDeadline(this.#options.runtime, ms, Promise.all(ends))
    for (const session of this.#sessions) session.destroy()
  }
}

/** The bytes may end within the method: what follows is checked by the HTTP server. */
function isHttp(first: Buffer): boolean {
  return HTTP_METHODS.some((method) => method.startsWith(first.toString('latin1', 0, method.length)))
}
