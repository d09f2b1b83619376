// The Seata port: accepts client connections, enforces limits on them, and closes them.

import type { AddressInfo } from 'node:net'
import { type ErrorCode, errorText } from '../../tc-core/base/errors.ts'
import { lazy } from '../../tc-core/base/lazy.ts'
import type { Usage } from '../../tc-core/base/limits.ts'
import { type Logger, RateLimited } from '../../tc-core/base/logger.ts'
import { type ByteServer, type ByteStream, every, type Runtime } from '../../tc-core/base/runtime.ts'
import { withDeadline } from '../../tc-core/base/timing.ts'
import { type Frame, FrameError } from '../../tc-core/wire/frame.ts'
import { ClientSession, type SessionOwner } from './client-session.ts'
import type { Traffic } from './metrics.ts'
import type { ReadAhead } from './postponed-input.ts'
import { type ClientStream, TCP } from './transports/client-stream.ts'
import { protocolOf } from './transports/first-bytes.ts'
import type { GrpcConnection } from './transports/grpc-connection.ts'

export interface ListenerOptions {
  readonly maxClients: number
  readonly maxInFlight: number
  readonly answerGoRollbacks?: boolean | undefined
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

const grpc = lazy<typeof import('./transports/grpc-connection.ts')>(import.meta, './transports/grpc-connection.ts')

/**
 * If a response's header is not followed by its body within this time (ms), the RM failed while it wrote the response.
 */
const HEADER_ONLY_MS = 1_000
const SWEEP_MS = 500
const LATE_MS = 4 * SWEEP_MS

export class Listener implements SessionOwner {
  readonly maxInFlight: number
  readonly answerGoRollbacks: boolean | undefined
  readonly traffic: Traffic
  waiting = 0
  readonly readAhead: ReadAhead = { bytes: 0, requests: 0 }
  readonly #options: ListenerOptions
  readonly #server: ByteServer
  readonly #sessions = new Set<ClientSession>()
  readonly #grpc = new Set<GrpcConnection>()
  /** gRPC connections without a stream, and since when (ms). Each counts as a client. */
  readonly #unused = new Map<GrpcConnection, number>()
  /** First bytes that do not tell the protocol yet. */
  readonly #undecided = new WeakMap<ClientSession, Buffer>()
  #isAccepting = true
  /** Clients can cause these log lines, so each kind has its own rate limit. */
  readonly #logLimits = new Map<string, RateLimited>()
  #stopSweeps: () => void = () => {}
  #sweptAt = 0
  /** Bytes of unfinished frames, including those of connections that are being closed. */
  #held = 0
  #turnedAway = 0

  constructor(options: ListenerOptions) {
    this.#options = options
    this.maxInFlight = options.maxInFlight
    this.answerGoRollbacks = options.answerGoRollbacks
    this.traffic = options.traffic
    this.#server = options.runtime.server((stream) => this.#accept(stream))
  }

  /** Resolves with the address; rejects if the port cannot be opened. */
  async listen(host: string, port: number): Promise<AddressInfo> {
    const address = await this.#server.listen(port, host, true)
    this.#stopSweeps = every(this.#options.runtime, SWEEP_MS, () => this.#sweep())
    return address
  }

  get usage(): Usage {
    return { used: this.#sessions.size + this.#unused.size, limit: this.#options.maxClients, refused: this.#turnedAway }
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
    if (this.#whyFull() === null) this.#add(stream)
    else stream.destroy()
  }

  #add(stream: ClientStream): void {
    this.#sessions.add(new ClientSession(stream, this))
  }

  /** Null if one more client is allowed. Otherwise the reason, which is also logged. */
  #whyFull(): string | null {
    const { used, limit } = this.usage
    if (used < limit) return null
    this.#turnedAway++
    const code = 'SEATA_TOO_MANY_CLIENTS'
    const text = errorText(code, limit)
    this.#log(code, 'warn', { code }, text)
    return text
  }

  handOver(session: ClientSession, chunk: Buffer): boolean {
    if (session.transport !== TCP) return false
    const before = this.#undecided.get(session)
    const first = before ? Buffer.concat([before, chunk]) : chunk
    const protocol = protocolOf(first)
    const { http } = this.#options
    if (protocol === 'seata') return false
    if (protocol === 'undecided') this.#undecided.set(session, first)
    else if (protocol === 'grpc') session.handle(() => this.#serveGrpc(session, first))
    else if (protocol === 'http' && http) http(this.#release(session), first)
    else this.failed(session, new FrameError('a frame must begin with 0xdada'))
    return true
  }

  /** Ends the session, but leaves its connection open. */
  #release(session: ClientSession): ByteStream {
    session.closed = true
    this.closed(session)
    return session.stream
  }

  #serveGrpc(session: ClientSession, first: Buffer): void {
    const connection = new (grpc().GrpcConnection)(this.#release(session), first, {
      refusal: (it) => (!this.#isAccepting ? 'the server is stopping' : this.#unused.has(it) ? null : this.#whyFull()),
      accept: (stream) => this.#add(stream),
      used: (it, isUsed) => {
        if (isUsed) this.#unused.delete(it)
        else if (this.#grpc.has(it)) this.#unused.set(it, this.now())
      },
      failed: (error) => this.#logFailure(session.address, error)
    })
    this.#grpc.add(connection)
    this.#unused.set(connection, this.now())
    connection.socket.on('close', () => {
      this.#grpc.delete(connection)
      this.#unused.delete(connection)
    })
    // The connection was accepted just before the stop.
    if (!this.#isAccepting) connection.end()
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

  /** The fault ends this connection and not the process, which serves others. */
  failed(session: ClientSession, error: unknown): void {
    session.destroy()
    this.#logFailure(session.address, error)
  }

  #logFailure(client: string, error: unknown): void {
    const code = 'SEATA_FRAME_INVALID'
    if (error instanceof FrameError) this.#log(code, 'warn', { code, client }, errorText(code, error.message))
    else
      this.#log(
        'fault',
        'error',
        { err: error, client, advice: 'This is a bug in fastify-seata. Please report it.' },
        'a frame could not be handled, so its connection was closed'
      )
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
    for (const [{ socket }, since] of this.#unused) if (now - since >= TCP.idleMs) socket.destroy()
    for (const session of this.#sessions) {
      session.keepAlive(now)
      if (now - session.receivedAt >= session.transport.idleMs && !session.paused) this.#closeIdle(session)
      else if (session.stream.isHalfClosed && session.inFlight === 0 && !session.isBehind) session.end()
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
    this.#log('idle', 'info', { client: session.address }, errorText('SEATA_IDLE', session.transport.idleMs))
  }

  stopAccepting(): void {
    this.#isAccepting = false
    this.#server.close()
    // Without GOAWAY, a client would open its next stream here again, and not at another server.
    for (const connection of this.#grpc) connection.end()
  }

  /** Whether a client waits for an answer. With `all`: whether any connection is open. */
  busy(all: boolean): boolean {
    for (const session of this.#sessions) if (all || session.inFlight > 0) return true
    return false
  }

  /** Sends what is left, for at most `ms`, and closes every connection. */
  async close(ms: number): Promise<void> {
    this.stopAccepting()
    this.#stopSweeps()
    for (const open of [...this.#sessions, ...this.#grpc]) open.end()
    const sockets = [...this.#grpc].map(({ socket }) => socket)
    const streams = [...this.#sessions].map(({ stream }) => stream)
    // Not events.once, which rejects if the client is already gone.
    const ends = [...streams, ...sockets].map((stream) => new Promise<void>((resolve) => stream.on('close', resolve)))
    await withDeadline(this.#options.runtime, ms, Promise.all(ends))
    for (const session of this.#sessions) session.destroy()
    for (const socket of sockets) socket.destroy()
  }
}
