// Refuses clients and sends them away while this gateway cannot serve, so that they try their next address.
import { isInProcess } from '../../tc-core/base/in-process.ts'
import type { Clock } from '../../tc-core/base/runtime.ts'
import { PARK_MS } from '../../tc-core/link/failover-times.ts'
import { NO_CLIENTS } from '../../tc-core/wire/own-client.ts'
import type { ClientSession } from './client-session.ts'
import { LATER } from './registration.ts'

const RETRY_MS = 50
const MAX_WAITING = 1_000

export class Door {
  readonly #whyClosed: () => string | null
  readonly #clock: Clock
  /**
   * Until this time, registrations wait for the gateway to start instead of being refused. A refused Java client may
   * not come back for a minute.
   */
  readonly #patientUntil: number
  #waiting = 0

  constructor(whyClosed: () => string | null, clock: Clock) {
    this.#whyClosed = whyClosed
    this.#clock = clock
    this.#patientUntil = clock.steady() + PARK_MS
  }

  /** A client in this process is always taken, because it has nowhere else to go. */
  refuseRegistration(session: ClientSession, again: () => void): string | typeof LATER | null {
    const why = isInProcess(session.stream) ? null : this.#whyClosed()
    if (why === null) return null
    if (this.#clock.steady() >= this.#patientUntil || this.#waiting >= MAX_WAITING) return `${NO_CLIENTS}: ${why}`
    this.#waiting++
    this.#clock.timer(RETRY_MS, () => {
      this.#waiting--
      again()
    })
    return LATER
  }

  /** @param answerWaiting is called before the connections end */
  sendAway(sessions: Iterable<ClientSession>, answerWaiting: (leaving: ReadonlySet<ClientSession>) => void): void {
    const why = this.#whyClosed()
    if (why === null) return
    const isStarting = this.#clock.steady() < this.#patientUntil + 2 * RETRY_MS
    // A connection that has sent nothing may be about to speak HTTP.
    const isClient = (session: ClientSession) => session.client || (session.receivedAtExact > 0 && !isStarting)
    const leaving = new Set([...sessions].filter((session) => isClient(session) && !isInProcess(session.stream)))
    answerWaiting(leaving)
    for (const session of leaving) {
      session.warn('sent away', `clients are sent away: ${why}`)
      session.end()
    }
  }
}
