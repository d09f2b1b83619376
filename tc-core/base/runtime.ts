// Everything a process uses of its machine: time, timers, random numbers and sockets. The simulator replaces it.
import { randomBytes, randomInt } from 'node:crypto'
import { type AddressInfo, connect, createServer } from 'node:net'
import { performance } from 'node:perf_hooks'
import type { Address } from './address.ts'
import type { Logger } from './logger.ts'
import { untraced } from './untraced.ts'
import { WallClock } from './wall-clock.ts'

export interface Clock {
  /**
   * Unix time in whole ms, for log entries. It follows corrections of the wall clock, and large ones make it jump in
   * either direction: see wall-clock.ts. For a time that another program checks, use `Date.now()`.
   */
  now(): number
  /**
   * A monotonic clock in whole ms, unaffected by corrections of the wall clock: for timeouts, pauses and other
   * durations. It starts at a large number, so 0 always means "long ago".
   */
  steady(): number
  sleep(ms: number): Promise<void>
  /** Calls `then` after `ms`. Returns a function that cancels it. */
  timer(ms: number, then: () => void): () => void
  /** Calls `then` after all events of this turn of the event loop have been handled. */
  defer(then: () => void): void
}

/**
 * The part of a socket's interface that is used here. Bytes passed to `write` must not be changed while
 * `writableLength` is above 0.
 */
export interface ByteStream {
  readonly localAddress?: string | undefined
  readonly localPort?: number | undefined
  readonly remoteAddress?: string | undefined
  readonly remotePort?: number | undefined
  /** Takes the place of the address in a client's id, if several clients have the same address. */
  readonly origin?: { readonly ip: string; readonly port: number } | undefined
  /** The connection that carries this stream, if it is not a connection itself. */
  readonly carrier?: ByteStream
  readonly writableLength: number
  readonly writableEnded?: boolean
  write(bytes: Uint8Array): unknown
  end(): unknown
  destroy(error?: Error): unknown
  /** Closes with a TCP reset. Throws if the connection is encrypted. */
  resetAndDestroy?(): unknown
  pause(): unknown
  resume(): unknown
  on(event: 'data', then: (chunk: Buffer) => void): unknown
  on(event: 'error', then: (error: NodeJS.ErrnoException) => void): unknown
  on(event: 'connect' | 'close' | 'drain', then: () => void): unknown
}

export interface ByteServer {
  /**
   * Resolves with the address it listens on; rejects if it cannot listen.
   * @param isShared the workers of a command listen together, and each connection goes to one of them
   */
  listen(port: number, host: string, isShared?: boolean): Promise<AddressInfo>
  close(): void
}

export interface Runtime extends Clock {
  /** A random 64-bit number, unique in practice. */
  id(): bigint
  /** A random integer in [0, n). */
  below(n: number): number
  connect(address: Address): ByteStream
  /** @param max maximum number of open streams; further ones are closed at once */
  server(accept: (stream: ByteStream) => void, max?: number): ByteServer
}

const turnIsOver = Promise.resolve()
let turn = -1
const forget = () => {
  turn = -1
}

/**
 * Like performance.now(), but constant while code runs without a break. Reading the clock takes a good part of the time
 * that a request needs, and dozens of requests are handled in one go.
 */
export function exactNow(): number {
  if (turn < 0) {
    turn = performance.now()
    void turnIsOver.then(forget)
  }
  return turn
}

/** Longer than any duration that is measured (ms). */
const LONG_AGO_MS = 1e9
const wallClock = new WallClock(
  () => Date.now(),
  () => performance.now()
)

/** A process has one clock, so a later call replaces the logger. Leaders log a jump back themselves. */
export function logClockJumps(logger: Logger): void {
  wallClock.onJumpForward = (ms) =>
    logger.warn({ ms }, 'the clock jumped forward, or the machine slept: open transactions may time out early')
}

/** Like `systemRuntime.now`, but read at this moment and with a fraction. */
export function unixNow(): number {
  return wallClock.at(performance.now())
}

/** Like `systemRuntime.now`, but with a fraction. */
export function unixTurn(): number {
  return wallClock.at(exactNow())
}

export const systemRuntime: Runtime = {
  now: () => Math.floor(unixTurn()),
  steady: () => LONG_AGO_MS + Math.floor(exactNow()),
  sleep: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
  timer(ms, then) {
    const timer = setTimeout(then, ms)
    return () => clearTimeout(timer)
  },
  defer: (then) => void setImmediate(then),
  id: () => randomBytes(8).readBigInt64BE(),
  below: (n) => randomInt(n),
  connect: (address) => untraced(() => connect({ ...address, noDelay: true })),
  server(accept, max = 0) {
    const server = createServer({ noDelay: true }, accept)
    if (max > 0) server.maxConnections = max
    return {
      listen: (port, host, isShared = false) =>
        new Promise((resolve, reject) => {
          server.once('error', reject)
          server.listen({ port, host, exclusive: !isShared }, () => resolve(server.address() as AddressInfo))
        }),
      close: () => void server.close()
    }
  }
}

/** For periodic checks. Its timers do not keep the process alive. */
export const backgroundClock: Pick<Clock, 'timer'> = {
  timer(ms, then) {
    const timer = setTimeout(then, ms).unref()
    return () => clearTimeout(timer)
  }
}

/**
 * Calls `then` every `ms`. If it returns a promise, rounds are skipped until that has settled, so that slow work does
 * not pile up. Returns a function that stops it.
 */
export function every(clock: Pick<Clock, 'timer'>, ms: number, then: () => unknown): () => void {
  let stop = clock.timer(ms, tick)
  let isRunning = false
  function tick(): void {
    stop = clock.timer(ms, tick)
    if (isRunning) return
    const round = then()
    if (!(round instanceof Promise)) return
    isRunning = true
    void round.finally(() => (isRunning = false))
  }
  return () => stop()
}
