// A virtual clock: time passes only when the test says so, however busy the machine is. Sockets and random numbers are the real ones.
import { type Runtime, systemRuntime } from '../../tc-core/base/runtime.ts'
import { PATIENCE_MS, realNow, realSleep, turns } from './eventually.ts'

interface Timer {
  readonly at: number
  readonly then: () => void
}

/** How often `until` looks at its condition while the clock runs by itself (virtual ms). */
const POLL_MS = 5
const REAL_STEP_MS = 4
const BUSY_ROUNDS = 10

export class TestClock implements Runtime {
  /** The time of day (Unix ms). A test may set it, as an administrator sets the clock of a machine. */
  today = 1_800_000_000_000
  #steady = 1e9
  readonly #timers = new Set<Timer>()
  /** Counts new timers and deferred calls, which show that the code under test is still at work. */
  #activity = 0
  /** How many times faster than real time the clock may run by itself; 0 if the test moves it. */
  #speed = 0
  #isRunning = false
  /** How many calls of `hurry` have not ended. */
  #hurrying = 0

  /**
   * A clock that moves on to its next timer by itself whenever nothing else happens. It stands still while code runs and while the process waits for a
   * core, so the code under test sees an infinitely fast machine.
   * @param speed limits how fast time passes, for tests that poll with `eventually` or wait for other threads
   */
  static automatic(speed = Number.POSITIVE_INFINITY): TestClock {
    const clock = new TestClock()
    clock.today = Date.now()
    clock.#speed = speed
    return clock
  }

  id = systemRuntime.id
  below = systemRuntime.below
  connect = systemRuntime.connect
  server = systemRuntime.server
  now = () => this.today
  steady = () => this.#steady
  sleep = (ms: number) => new Promise<void>((resolve) => void this.timer(ms, resolve))

  defer = (then: () => void) => {
    this.#activity++
    setImmediate(then)
  }

  timer = (ms: number, then: () => void) => {
    // Like Node's timers. Otherwise one that sets itself again for the same moment would never let a running clock move on.
    const timer = { at: this.#steady + (this.#speed > 0 ? Math.max(1, Math.ceil(ms)) : ms), then }
    this.#timers.add(timer)
    this.#activity++
    if (this.#speed > 0 && !this.#isRunning) void this.#runAll()
    return () => void this.#timers.delete(timer)
  }

  /** How many timers wait. */
  get timers(): number {
    return this.#timers.size
  }

  /** Moves the time without running timers, as if the process had been suspended. */
  skip(ms: number): void {
    this.today += ms
    this.#steady += ms
  }

  /** Lets time pass at once, and runs the timers that are due in their order. */
  pass(ms: number): void {
    const end = this.#steady + ms
    while (this.#runNext(end));
    this.skip(Math.max(0, end - this.#steady))
  }

  /** Like `pass`, for asynchronous code: what a timer starts comes to rest before the next one runs. */
  async advance(ms: number): Promise<void> {
    await this.run(this.sleep(ms))
  }

  /** Lifts the limit on the speed of an automatic clock until `work` has ended. It must wait only for this clock. */
  hurry<T>(work: Promise<T>): Promise<T> {
    this.#hurrying++
    return work.finally(() => this.#hurrying--)
  }

  /** Lets time pass until the condition holds. Resolves with how much has passed (ms). */
  async until(condition: () => boolean, what = 'it'): Promise<number> {
    const [start, realStart] = [this.#steady, realNow()]
    if (this.#speed === 0) await this.#rest()
    while (!condition()) {
      if (realNow() - realStart > PATIENCE_MS) throw new Error(`${what} did not happen`)
      if (this.#speed > 0) await this.sleep(POLL_MS)
      else {
        this.#runNext()
        await this.#rest()
      }
    }
    return this.#steady - start
  }

  /** Lets time pass until `work` has ended, and returns its result. */
  async run<T>(work: Promise<T>): Promise<T> {
    let hasEnded = false
    const end = () => void (hasEnded = true)
    work.then(end, end)
    await this.until(() => hasEnded, 'the end of the work')
    return work
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true
    for (await this.#rest(); this.#timers.size > 0; await this.#rest()) {
      // Real time passes in short steps, because a socket may bring work and earlier timers meanwhile.
      const step = Math.min(this.#next()!.at - this.#steady, REAL_STEP_MS * this.#speed)
      if (step >= this.#speed && this.#hurrying === 0) await this.#wait(step)
      else this.#runNext()
      while (this.#runNext(this.#steady)) await turns(1)
    }
    this.#isRunning = false
  }

  async #wait(ms: number): Promise<void> {
    const end = this.#steady + ms
    await realSleep(ms / this.#speed)
    this.skip(Math.max(0, Math.min(end, this.#next()?.at ?? end) - this.#steady))
  }

  /** Waits until nothing happens any more. Code that stays busy may be waiting for the time to move, so for it a millisecond passes now and then. */
  async #rest(): Promise<void> {
    for (let seen = -1, round = 1; seen !== this.#activity; round++) {
      seen = this.#activity
      if (round % BUSY_ROUNDS === 0) this.pass(1)
      await turns()
    }
  }

  #next(): Timer | undefined {
    let next: Timer | undefined
    for (const timer of this.#timers) if (!next || timer.at < next.at) next = timer
    return next
  }

  /** Runs the earliest timer, unless it is due after `end`. Returns whether there was one. */
  #runNext(end = Number.POSITIVE_INFINITY): boolean {
    const next = this.#next()
    if (!next || next.at > end) return false
    this.#timers.delete(next)
    this.skip(Math.max(0, next.at - this.#steady))
    next.then()
    return true
  }
}
