// The simulated machine of one process: clock, timers, random numbers and network. The clock drifts and can be corrected. A machine can be paused, and
// then gets all missed events when it resumes. It can also be killed.
import type { Address } from '../../tc-core/base/address.ts'
import type { ByteServer, ByteStream, Runtime } from '../../tc-core/base/runtime.ts'
import { WallClock } from '../../tc-core/base/wall-clock.ts'
import type { Random } from '../tc-core/core/random.ts'
import type { Network } from './network.ts'
import type { Time } from './time.ts'

/** The wall clock at the beginning of every run, Unix ms. */
const EPOCH_MS = 1_800_000_000_000
const LONG_AGO_MS = 1e9
/** Delay of deferred functions (ms). */
const TURN_MS = 0.03

export class Machine implements Runtime {
  readonly name: string
  /** Its address in the simulated network. */
  readonly host: string
  readonly time: Time
  readonly #network: Network
  readonly #random: Random
  alive = true
  /** Whoever paused it also resumes it. */
  paused = false
  #missed: (() => void)[] = []
  /** The time of the wall clock when the machine was created, plus all corrections (Unix ms). */
  #wall: number
  /** The speed of its clock relative to virtual time. */
  #rate: number
  #since: number
  /** Created when the process first reads the time. Earlier corrections thus make the clock wrong from the start. */
  #clock: WallClock | null = null

  constructor(name: string, host: string, network: Network, random: Random) {
    this.name = name
    this.host = host
    this.time = network.time
    this.#network = network
    this.#random = random
    this.#wall = EPOCH_MS + (random.next() < 0.3 ? random.below(4_000) - 2_000 : random.below(10)) + network.time.now
    this.#since = network.time.now
    this.#rate = 0.998 + random.next() * 0.004
  }

  /** Runs a function in this process: now, when it resumes if it is paused, or never if it is dead. */
  enter(then: () => void): void {
    if (!this.alive) return
    if (this.paused) this.#missed.push(then)
    else then()
  }

  pause(): void {
    this.paused = true
  }

  /** Delivers all missed events at once, in order. */
  resume(): void {
    this.paused = false
    const missed = this.#missed
    this.#missed = []
    // Each event gets its own turn of the event loop, as in a real process.
    for (const then of missed) this.time.at(this.time.now, () => this.enter(then))
  }

  kill(): void {
    this.alive = false
    this.#missed = []
    this.#network.died(this)
  }

  /** Sets the wall clock forward, or back if `ms` is negative. */
  correct(ms: number): void {
    this.#wall += ms
  }

  now(): number {
    this.#clock ??= new WallClock(
      () => Math.floor(this.#wall + this.#uptime),
      () => this.#uptime
    )
    return Math.floor(this.#clock.at(this.#uptime))
  }

  steady(): number {
    return LONG_AGO_MS + Math.floor(this.#uptime)
  }

  get #uptime(): number {
    return (this.time.now - this.#since) * this.#rate
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.timer(ms, resolve)
    })
  }

  timer(ms: number, then: () => void): () => void {
    let off = false
    const event = this.time.after(Math.max(1, ms) / this.#rate, () =>
      this.enter(() => {
        if (!off) then()
      })
    )
    return () => {
      off = true
      event.run = null
    }
  }

  defer(then: () => void): void {
    this.time.after(TURN_MS, () => this.enter(then))
  }

  id(): bigint {
    return (BigInt(this.#random.below(2 ** 31)) << 32n) | BigInt(this.#random.below(2 ** 32))
  }

  below(n: number): number {
    return this.#random.below(n)
  }

  connect(address: Address): ByteStream {
    return this.#network.connect(this, address)
  }

  server(accept: (stream: ByteStream) => void): ByteServer {
    return this.#network.server(this, accept)
  }
}

/** The resolution of a twin's clock (ms). */
const CLOCK_STEP_MS = 50

/** A machine with the same clock and the same random numbers as every other twin. */
export class Twin extends Machine {
  override now(): number {
    return EPOCH_MS + Math.floor(this.time.now / CLOCK_STEP_MS) * CLOCK_STEP_MS
  }

  override below(): number {
    return 0
  }
}
