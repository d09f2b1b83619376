// Divides the slots for requests among the applications while there are too few. Each gets as many as it wants, up to a
// share that is the same for all, however many connections it has. Within an application, connections with many
// requests are refused first.
import type { ClientSession } from './client-session.ts'

interface Application {
  /** Requests that wait for an answer. */
  waiting: number
  /** Connections with such requests. */
  connections: number
  /** When the application was last refused a slot (ms). */
  refusedAt: number
}

/** How long a count is reused (ms). There may be tens of thousands of checks per second. */
const COUNT_MS = 10
/** An application that was refused a slot wants more for this long (ms). */
export const SCARCE_MS = 100
/**
 * An application may exceed its share by this factor, but only with its less busy connections. So a busy connection
 * cannot starve the others.
 */
const SPARE = 1.25

export class FairShare {
  readonly #sessions: Iterable<ClientSession>
  readonly #slots: number
  #applications = new Map<string, Application>()
  /** Slots for each application. */
  #share = Number.POSITIVE_INFINITY
  #until = 0
  /** Slots in use, without those beyond a share: decisions are never refused, and may all wait for one slow service. */
  #used = 0

  /** @param slots how many requests may wait */
  constructor(sessions: Iterable<ClientSession>, slots: number) {
    this.#sessions = sessions
    this.#slots = slots
  }

  /** Gives the client a slot for one more request, or returns false. */
  take({ client, waiting: own }: ClientSession, now: number): boolean {
    if (now >= this.#until) this.#count(now)
    // Between two counts, any number of new applications may come.
    if (this.#used >= 2 * this.#slots) return false
    const id = client?.applicationId ?? ''
    const application = this.#applications.get(id) ?? { waiting: 0, connections: 1, refusedAt: 0 }
    const { waiting, connections } = application
    const share = this.#share
    if (waiting >= share && (waiting >= SPARE * share || 2 * own * connections >= share)) {
      application.refusedAt = now
      return false
    }
    if (application.waiting++ === 0) this.#applications.set(id, application)
    this.#used++
    return true
  }

  #count(now: number): void {
    const before = this.#applications
    const applications = new Map<string, Application>()
    for (const { client, waiting } of this.#sessions) {
      if (waiting === 0) continue
      const id = client?.applicationId ?? ''
      let application = applications.get(id)
      if (!application) {
        application = { waiting: 0, connections: 0, refusedAt: before.get(id)?.refusedAt ?? 0 }
        applications.set(id, application)
      }
      application.waiting += waiting
      application.connections++
    }
    this.#applications = applications
    this.#share = shareOf([...applications.values()], this.#slots, now - SCARCE_MS)
    this.#used = 0
    for (const { waiting } of applications.values()) this.#used += Math.min(waiting, Math.ceil(this.#share))
    this.#until = now + COUNT_MS
  }
}

/**
 * What some applications leave of their share is divided among the others.
 * @param since an application that was refused a slot after this time wants more than it has
 */
function shareOf(applications: readonly Application[], slots: number, since: number): number {
  let left = slots
  let others = applications
  while (others.length > 0) {
    const share = left / others.length
    const isSatisfied = ({ waiting, refusedAt }: Application) => waiting < share && refusedAt < since
    const satisfied = others.filter(isSatisfied)
    if (satisfied.length === 0) return share
    for (const { waiting } of satisfied) left -= waiting
    others = others.filter((one) => !isSatisfied(one))
  }
  return Number.POSITIVE_INFINITY
}
