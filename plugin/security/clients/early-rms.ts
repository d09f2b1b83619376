// Holds back the registration of an RM that connects before its TM has shown a key. After a restart of the gateway,
// Java reconnects the two with separate timers, and an RM that is refused tries again only ten seconds later. Until
// then it could do nothing.
import type { ClientSession } from '../../../gateway/clients/client-session.ts'
import type { Clock } from '../../../tc-core/base/runtime.ts'
import type { AnyMessage } from '../../../tc-core/base/schema.ts'

/** How long an RM waits for its TM (ms). After 15 s, it would give up by itself, without learning the reason. */
export const MAX_WAIT_MS = 12_000
/** The most RMs that may wait. Further ones are refused at once. */
export const MAX_EARLY = 1_000

interface EarlyRm {
  readonly message: AnyMessage
  readonly applicationId: string
  /** Repeats the RM's registration. */
  readonly again: () => void
  readonly stop: () => void
  hasWaited: boolean
}

export class EarlyRms {
  readonly #clock: Pick<Clock, 'timer'>
  readonly #waiting = new Map<ClientSession, EarlyRm>()

  constructor(clock: Pick<Clock, 'timer'>) {
    this.#clock = clock
  }

  /** Lets a registration wait. Returns false if it has waited long enough, or cannot wait. */
  wait(rm: ClientSession, message: AnyMessage, applicationId: string, again: () => void): boolean {
    const known = this.#waiting.get(rm)
    if (known) return known.message === message && !known.hasWaited
    if (this.#waiting.size >= MAX_EARLY) return false
    const stop = this.#clock.timer(MAX_WAIT_MS, () => {
      early.hasWaited = true
      again()
      this.#waiting.delete(rm)
    })
    const early = { message, applicationId, again, stop, hasWaited: false }
    this.#waiting.set(rm, early)
    return true
  }

  admitted(rm: ClientSession, message: AnyMessage): void {
    if (this.#waiting.get(rm)?.message === message) this.closed(rm)
  }

  closed(rm: ClientSession): void {
    this.#waiting.get(rm)?.stop()
    this.#waiting.delete(rm)
  }

  /** Repeats the registration of each RM that may have a key now. */
  retry(hasKey: (rm: ClientSession, applicationId: string) => boolean): void {
    for (const [rm, early] of this.#waiting) if (hasKey(rm, early.applicationId)) early.again()
  }

  /** Called when a TM has shown a key. Retries the RMs of the same address and application. */
  tmCame(tm: ClientSession, applicationId: string): void {
    this.retry((rm, application) => rm.ip === tm.ip && application === applicationId)
  }
}
