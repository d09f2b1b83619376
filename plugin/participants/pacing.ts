// Decides which callbacks go to a participant now. The coordinator repeats each one every second, and does not count
// the attempts.
import { RecentMap } from '../../tc-core/base/collections.ts'
import type { Clock } from '../../tc-core/base/runtime.ts'
import { backoff } from '../../tc-core/base/timing.ts'

/** `failed`: this callback did not succeed. `down`: the participant does not seem to work at all. */
export type Attempt = 'ended' | 'failed' | 'down'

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

const NONE: Failures = { count: 0, until: 0 }

export class Pacing {
  readonly #clock: Pick<Clock, 'steady'>
  #callbacks = new RecentMap<string, Failures>(REMEMBERED)
  #down = NONE
  /**
   * The callbacks that have been tried ("had their turn") while the participant is down. Untried ones go first, so that
   * callbacks which never succeed cannot take all attempts.
   */
  readonly #hadTurn = new Set<string>()
  #running = 0

  constructor(clock: Pick<Clock, 'steady'>) {
    this.#clock = clock
  }

  /** Whether the callback may be sent now. If so, the caller must call `end` afterwards. */
  begin(id: string): boolean {
    const until = Math.max(this.#down.until, this.#callbacks.get(id)?.until ?? 0)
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
    if (attempt !== 'ended') {
      const count = (this.#callbacks.get(id)?.count ?? 0) + 1
      this.#callbacks.set(id, { count, until: now + backoff(count - 1, FIRST_PAUSE_MS, MAX_CALLBACK_PAUSE_MS) })
    }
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
