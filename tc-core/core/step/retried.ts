// The transactions whose phase two has failed and is retried. This class limits their share of the fragment's capacity
// (its *room*), and their rate of retries (a *turn* is the permission for one retry, see retry-budget.ts). Between
// their attempts, these transactions are in no queue of calls. Each is counted for the service whose call has failed
// last. The memory of queued first calls is counted here too, because calls that hang take long to fail.
import { ALERTED_BACKLOG } from '../../base/limits.ts'
import { HTTP_APPLICATION } from '../../wire/client-id.ts'
import { heldBytes } from '../model/footprint.ts'
import type { Branch, Call, Session } from '../model/global-session.ts'
import { type Retrier, RetryBudget, tokensOf } from './retry-budget.ts'

/**
 * This many retries of a transaction need no tokens. Most failures pass quickly, and a rollback may hold rows
 * meanwhile.
 */
const FREE_RETRIES = 2
/** At least this share of the capacity counts as left, so that a few old failures never stop a service. */
const LEAST_LEFT = 1 / 32

/** An amount of a fragment's capacity, in transactions and in memory. */
export interface Room {
  transactions: number
  bytes: number
}

interface Service extends Room {
  readonly name: string
  branches: number
  /** The number of the service's failing transactions, by the resource that has failed. */
  readonly resources: Map<string, number>
  readonly budget: RetryBudget
}

interface Failing {
  readonly service: Service
  readonly resourceId: string
  readonly bytes: number
  /** The number of failing branches. A saga counts as one. */
  branches: number
  retries: number
  /** The passes in which a call has failed. An answer that only says "not yet" is no such failure. */
  failedPasses: number
  hadLastTry: boolean
}

/** Participants over plain HTTP share one application id, so their service is identified by the resource. */
const serviceOf = (applicationId: string, resourceId: string): string =>
  applicationId === HTTP_APPLICATION ? resourceId : applicationId

/**
 * Whether `own` is less than half of the capacity that the others leave.
 * @param all includes `own`
 */
function isBelowHalf(own: number, all: number, room: number): boolean {
  return own < Math.max(room - (all - own), room * LEAST_LEFT) / 2
}

export class Retried {
  readonly #f: Retrier
  readonly #branches = new Map<Branch | Session, Session>()
  readonly #transactions = new Map<Session, Failing>()
  readonly #services = new Map<string, Service>()
  #bytes = 0
  readonly #queuedBytes = new Map<string, number>()
  #allQueuedBytes = 0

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
   * Whether the service may get new work for this resource. Its failing transactions may take half of the capacity that
   * those of other services leave, so that several broken services do not fill the fragment either.
   * @param countsQueue the memory of queued first calls counts too
   */
  admits(applicationId: string, resourceId: string, countsQueue: boolean, room: Room): boolean {
    const name = serviceOf(applicationId, resourceId)
    const service = this.#services.get(name)
    if (!countsQueue && !service?.resources.has(resourceId)) return true
    const ownBytes = (service?.bytes ?? 0) + (countsQueue ? (this.#queuedBytes.get(name) ?? 0) : 0)
    const allBytes = this.#bytes + (countsQueue ? this.#allQueuedBytes : 0)
    return (
      isBelowHalf(service?.transactions ?? 0, this.#transactions.size, room.transactions) &&
      isBelowHalf(ownBytes, allBytes, room.bytes)
    )
  }

  isFailing(service: string): boolean {
    return this.#services.has(service)
  }

  addQueued(call: Call, applicationId: string): void {
    const { session, branch, request } = call
    const bytes = heldBytes(session, branch ? [branch] : undefined)
    call.queued = { service: serviceOf(applicationId, request.resourceId), bytes }
    this.#countQueued(call.queued.service, bytes)
  }

  deleteQueued(call: Call): void {
    if (call.queued) this.#countQueued(call.queued.service, -call.queued.bytes)
    call.queued = null
  }

  #countQueued(service: string, bytes: number): void {
    const sum = (this.#queuedBytes.get(service) ?? 0) + bytes
    if (sum > 0) this.#queuedBytes.set(service, sum)
    else this.#queuedBytes.delete(service)
    this.#allQueuedBytes += bytes
  }

  /** The transaction has already failed under an earlier leader, so its free retries are used up. */
  noteOld(session: Session): void {
    const failing = this.#transactions.get(session)
    if (failing) failing.retries = FREE_RETRIES
  }

  /** Returns how many passes of the transaction have failed with this one; 0 if it was not counted for lack of memory. */
  countFailedPass(session: Session): number {
    const failing = this.#transactions.get(session)
    return failing ? ++failing.failedPasses : 0
  }

  /**
   * Whether the transaction, whose timer has fired, may be retried now. See RetryBudget.
   * @param lastTryAt from then on (Unix ms), one retry needs no turn
   */
  hasTurn(session: Session, lastTryAt = Number.POSITIVE_INFINITY): boolean {
    const failing = this.#transactions.get(session)
    if (!failing || ++failing.retries <= FREE_RETRIES) return true
    const { now, timers } = this.#f
    const { service, resourceId, hadLastTry } = failing
    if (now >= lastTryAt && !hadLastTry) {
      failing.hadLastTry = true
      service.budget.forget(session, resourceId)
      return true
    }
    let tokens = 0
    for (const called of [session, ...session.branches]) if (this.has(called)) tokens += tokensOf(called)
    if (service.budget.admits(session, resourceId, tokens)) return true
    if (session.at > lastTryAt && !hadLastTry) timers.set(session, lastTryAt)
    return false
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
      const counts = before ?? {
        bytes: heldBytes(session),
        branches: 0,
        retries: 0,
        failedPasses: 0,
        hadLastTry: false
      }
      const { bytes, branches, retries, failedPasses, hadLastTry } = counts
      failing = { service: this.#serviceNamed(name), resourceId, bytes, branches, retries, failedPasses, hadLastTry }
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
    const failing = this.has(called) && this.#transactions.get(session)!
    if (failing && failing.retries > FREE_RETRIES) failing.service.budget.refund(failing.resourceId, tokensOf(called))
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
      service = {
        name,
        transactions: 0,
        bytes: 0,
        branches: 0,
        resources: new Map(),
        budget: new RetryBudget(this.#f, name)
      }
      this.#services.set(name, service)
    }
    return service
  }

  #leave(session: Session, failing: Failing): void {
    const { service } = failing
    this.#count(failing, -1)
    service.budget.forget(session, failing.resourceId)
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
