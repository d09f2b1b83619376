// Decides which callbacks go to a participant now. The coordinator repeats each one every second, and does not count
// the attempts. Ours does not back off either, because a gateway answers "not yet" for a participant.
import { RecentMap } from '../../tc-core/base/collections.ts'
import type { Clock } from '../../tc-core/base/runtime.ts'
import { backoff } from '../../tc-core/base/timing.ts'

/**
 * `postponed`: the participant is still at work on this callback. `failed`: the callback did not succeed. `down`: the
 * participant does not seem to work at all.
 */
export type Attempt = 'ended' | 'postponed' | 'failed' | 'down'

/** The most callbacks in flight to one participant. */
export const MAX_RUNNING = 100
/**
 * After this many consecutive attempts have found the participant down, it gets one callback at a time, with pauses.
 */
const DOWN_AFTER = 3
const FIRST_PAUSE_MS = 1_000
const MAX_DOWN_PAUSE_MS = 8_000
const MAX_CALLBACK_PAUSE_MS = 30_000
/** The coordinator repeats every waiting callback within this time (ms). */
const OFFERED_WITHIN_MS = 2_000
/** How many recent callbacks have their failures remembered. A forgotten callback starts with short pauses again. */
export const REMEMBERED = 10_000

interface Failures {
  readonly count: number
  /** When the next attempt may begin. */
  readonly until: number
}

interface CallbackFailures extends Failures {
  /**
   * The value of `#repairs` at the last failure. The pause ends early once that count is higher. It is infinite if the
   * callback was only postponed, because no repair ends such a pause.
   */
  readonly repairs: number
}

const NONE: Failures = { count: 0, until: 0 }

export class Pacing {
  readonly #clock: Pick<Clock, 'steady'>
  #callbacks = new RecentMap<string, CallbackFailures>(REMEMBERED)
  #down = NONE
  /**
   * The callbacks that have been tried ("had their turn") while the participant is down. Untried ones go first, so that
   * callbacks which never succeed cannot take all attempts.
   */
  readonly #hadTurn = new Set<string>()
  #running = 0
  /** How often a callback has succeeded after a failure. */
  #repairs = 0

  constructor(clock: Pick<Clock, 'steady'>) {
    this.#clock = clock
  }

  /** Whether the callback may be sent now. If so, the caller must call `end` afterwards. */
  begin(id: string): boolean {
    const own = this.#callbacks.get(id)
    const until = Math.max(this.#down.until, own && own.repairs >= this.#repairs ? own.until : 0)
    const isDown = this.#down.count >= DOWN_AFTER
    if (this.#clock.steady() < until || this.#running >= (isDown ? 1 : MAX_RUNNING)) return false
    if (isDown && !this.#takeTurn(id)) return false
    this.#running++
    return true
  }

  #takeTurn(id: string): boolean {
    const isUnclaimed = this.#clock.steady() >= this.#down.until + OFFERED_WITHIN_MS
    if (this.#hadTurn.has(id) && !isUnclaimed) return false
    if (this.#hadTurn.has(id) || this.#hadTurn.size >= REMEMBERED) this.#hadTurn.clear()
    this.#hadTurn.add(id)
    return true
  }

  end(id: string, attempt: Attempt): void {
    this.#running--
    const now = this.#clock.steady()
    const before = this.#callbacks.get(id)
    if (attempt !== 'ended') {
      const count = (before?.count ?? 0) + 1
      const until = now + backoff(count - 1, FIRST_PAUSE_MS, MAX_CALLBACK_PAUSE_MS)
      this.#callbacks.set(id, { count, until, repairs: attempt === 'postponed' ? Infinity : this.#repairs })
    } else if (this.#down.count > 0 || Number.isFinite(before?.repairs)) this.#repairs++
    if (attempt !== 'down') this.#down = NONE
    // Callbacks that were under way together count as one failure once the pause has begun.
    else if (now >= this.#down.until) {
      const count = this.#down.count + 1
      this.#down = { count, until: now + backoff(count - DOWN_AFTER + 1, FIRST_PAUSE_MS, MAX_DOWN_PAUSE_MS) }
    }
  }

  /** Ends all pauses. */
  reset(): void {
    this.#callbacks = new RecentMap(REMEMBERED)
    this.#down = NONE
  }
}
