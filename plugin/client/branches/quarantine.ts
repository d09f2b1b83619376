// Lets a message that may crash its process run alone, so that no other dies with it. All relays of a client share this.
import { backgroundClock } from '../../../tc-core/base/runtime.ts'
import { withDeadline } from '../../../tc-core/base/timing.ts'
import { MAX_PAUSE_MS, type Message } from './message-states.ts'

/** Other messages wait at most this long for a suspect, because it may just as well be slow. */
export const ALONE_MS = 1_000

export class Quarantine {
  /** While this is set, no other attempt may begin. */
  hold: Promise<void> | undefined
  readonly #isQuiet: () => boolean
  #isTaken = false

  /** @param isQuiet whether no attempt runs in the client, and no healthy message waits */
  constructor(isQuiet: () => boolean) {
    this.#isQuiet = isQuiet
  }

  /**
   * Whether this suspect may be sent now. It waits until the client is quiet. But a busy process may never be quiet,
   * and no message is given up. So a suspect that has been due for MAX_PAUSE_MS is sent beside the others.
   */
  admits({ dueAt, readAt }: Message): boolean {
    return !this.#isTaken && (this.#isQuiet() || readAt - dueAt! > MAX_PAUSE_MS)
  }

  /** @param attempt never rejects */
  enter(attempt: Promise<void>): void {
    this.#isTaken = true
    const ended = attempt.then(() => void (this.#isTaken = false))
    this.hold = withDeadline(backgroundClock, ALONE_MS, ended).then(() => void (this.hold = undefined))
  }
}
