// The transactions whose phase two has failed and is retried: how much room they take, and whose turn it is. Between
// their attempts, they are in no queue of calls. Each is counted for the service whose call has failed last.
import { ALERTED_BACKLOG } from '../../base/limits.ts'
import { HTTP_APPLICATION } from '../../wire/client-id.ts'
import { heldBytes } from '../model/footprint.ts'
import type { Branch, Session } from '../model/global-session.ts'
import { type Retrier, RetryBudget, tokensOf } from './retry-budget.ts'

/** An amount of both kinds of room. */
export interface Room {
  transactions: number
  bytes: number
}

interface Service extends Room {
  readonly name: string
  branches: number
  /** Its transactions by the resource that has failed. */
  readonly resources: Map<string, number>
  readonly budget: RetryBudget
}

interface Failing {
  readonly service: Service
  readonly resourceId: string
  readonly bytes: number
  /** A saga counts as one. */
  branches: number
}

/** All participants over plain HTTP have the same application id. */
const serviceOf = (applicationId: string, resourceId: string): string =>
  applicationId === HTTP_APPLICATION ? resourceId : applicationId

export class Retried {
  readonly #f: Retrier
  readonly #branches = new Map<Branch | Session, Session>()
  readonly #transactions = new Map<Session, Failing>()
  readonly #services = new Map<string, Service>()
  #bytes = 0

  constructor(f: Retrier) {
    this.#f = f
  }

  get isEmpty(): boolean {
    return this.#transactions.size === 0
  }

  has(called: Branch | Session): boolean {
    return this.#branches.size > 0 && this.#branches.has(called)
  }

  counts(session: Session): boolean {
    return this.#transactions.has(session)
  }

  /**
   * Whether the service may get new work for this resource. Its failing transactions may take half of the room that
   * those of other services leave, so that several broken services do not fill the fragment either.
   * @param queuedBytes those of the first calls that wait for the resource. Calls that hang take long to fail
   */
  admits(applicationId: string, resourceId: string, queuedBytes: number, room: Room): boolean {
    const own = this.#services.get(serviceOf(applicationId, resourceId))
    if (queuedBytes === 0 && !own?.resources.has(resourceId)) return true
    const { transactions, bytes } = own ?? { transactions: 0, bytes: 0 }
    const left = {
      transactions: room.transactions - (this.#transactions.size - transactions),
      bytes: room.bytes - (this.#bytes - bytes)
    }
    return transactions < left.transactions / 2 && bytes + queuedBytes < left.bytes / 2
  }

  /** Whether the transaction, whose timer has fired, may be retried now. See RetryBudget. */
  hasTurn(session: Session): boolean {
    const failing = this.#transactions.get(session)
    if (!failing) return true
    let tokens = 0
    for (const called of [session, ...session.branches]) if (this.has(called)) tokens += tokensOf(called)
    return failing.service.budget.admits(session, tokens)
  }

  /** The services with so many failing branches that operators must know. */
  get backlogs(): { service: string; branches: number }[] {
    const large = [...this.#services.values()].filter(({ branches }) => branches >= ALERTED_BACKLOG)
    return large.map(({ name, branches }) => ({ service: name, branches }))
  }

  add(session: Session, called: Branch | Session, applicationId: string, resourceId: string): void {
    const name = serviceOf(applicationId, resourceId)
    let failing = this.#transactions.get(session)
    if (failing?.service.name !== name || failing.resourceId !== resourceId) {
      const before = failing
      const { bytes, branches } = before ?? { bytes: heldBytes(session), branches: 0 }
      failing = { service: this.#serviceNamed(name), resourceId, bytes, branches }
      this.#transactions.set(session, failing)
      this.#count(failing, 1)
      if (before) this.#leave(session, before)
    }
    if (this.#branches.has(called)) return
    this.#branches.set(called, session)
    failing.branches++
    failing.service.branches++
  }

  succeeded(session: Session, called: Branch | Session): void {
    if (this.has(called)) this.#transactions.get(session)!.service.budget.refund(tokensOf(called))
  }

  delete(called: Branch | Session): void {
    const session = this.#branches.size > 0 && this.#branches.get(called)
    if (!session) return
    this.#branches.delete(called)
    const failing = this.#transactions.get(session)!
    failing.service.branches--
    if (--failing.branches > 0) return
    this.#transactions.delete(session)
    this.#leave(session, failing)
  }

  #serviceNamed(name: string): Service {
    let service = this.#services.get(name)
    if (!service) {
      service = { name, transactions: 0, bytes: 0, branches: 0, resources: new Map(), budget: new RetryBudget(this.#f) }
      this.#services.set(name, service)
    }
    return service
  }

  #leave(session: Session, failing: Failing): void {
    const { service } = failing
    this.#count(failing, -1)
    service.budget.forget(session)
    if (service.transactions === 0) this.#services.delete(service.name)
  }

  #count({ service, resourceId, bytes, branches }: Failing, sign: 1 | -1): void {
    service.transactions += sign
    service.branches += sign * branches
    service.bytes += sign * bytes
    this.#bytes += sign * bytes
    const ofResource = (service.resources.get(resourceId) ?? 0) + sign
    if (ofResource > 0) service.resources.set(resourceId, ofResource)
    else service.resources.delete(resourceId)
  }
}
