// Transactions that have ended and are not in the history yet. A follower keeps them until the leader says that they
// are written, but at most for a minute. If the follower takes the lead, it writes what its predecessor has not.

import type { End } from '../core/inspect/summary.ts'
import { textBytes } from '../core/model/footprint.ts'
import { type Branch, branchOf, Session } from '../core/model/global-session.ts'
import type { Kind } from './catalog.ts'
import { Omissions } from './omissions.ts'

export interface Ended {
  readonly session: Session
  readonly end: End
  readonly kind: Kind
  /** Approximate size in memory (bytes). */
  readonly weight: number
  /** When the transaction ended, on a clock that stands still while nothing ends (ms). */
  readonly busy: number
  /**
   * The transaction ended in this record of the log, or in an earlier one that is not in the history yet either.
   * Infinity if the record has no index yet.
   */
  index: number
}

/** The transactions that earlier leaders have ended lately. */
export interface EarlierEnds {
  readonly list: readonly Ended[]
  /** Whether a transaction that ended after this record may be missing in the list. */
  lacksAnyAfter(index: number): Promise<boolean>
  /** The last record whose transactions earlier leaders have written to the history, with their times. */
  recorded(): Promise<number>
}

/**
 * The memory that waiting transactions take, in one fragment or several. Above `max`, a fragment forgets its oldest
 * ones.
 */
export interface Held {
  bytes: number
  readonly max: number
}

/** The estimated memory of a session with its strings, of a branch, and of a note. */
const SESSION_BYTES = 600
const BRANCH_BYTES = 400
const NOTE_BYTES = 100

export function weightOf({
  branches,
  origin,
  notes,
  applicationId,
  transactionServiceGroup,
  transactionName
}: Session): number {
  let weight =
    SESSION_BYTES + textBytes(applicationId) + textBytes(transactionServiceGroup) + textBytes(transactionName)
  for (const branch of branches) weight += weightOfBranch(branch)
  for (const branch of notes?.done ?? []) weight += weightOfBranch(branch)
  for (const { text } of notes?.list ?? []) weight += NOTE_BYTES + textBytes(text)
  weight += textBytes(origin) + textBytes(notes?.labels ?? '')
  return weight + textBytes(notes?.cause?.reason ?? '') + (notes?.work.length ?? 0)
}

function weightOfBranch({ lockKey, applicationData, resourceId }: Branch): number {
  return BRANCH_BYTES + textBytes(lockKey) + textBytes(applicationData) + textBytes(resourceId)
}

const AS_IT_IS = { intern: (text: string) => text }

/**
 * Copies what the history keeps of a transaction. If it held the objects that served the transaction, V8 would also
 * keep nearly all later ones until the next major collection, and copy them in each minor one, which then takes three
 * times as long.
 */
export function copyOf(session: Session): Session {
  const copy = new Session(session, session.sequence, AS_IT_IS)
  const { status, origin, previousStatus, blockedBy, notes, logged } = session
  const branches = session.branches.map(copyOfBranch)
  return Object.assign(copy, {
    status,
    origin,
    previousStatus,
    blockedBy,
    branches,
    logged,
    notes: notes && { ...notes, done: notes.done?.map(copyOfBranch) ?? null }
  })
}

function copyOfBranch(branch: Branch): Branch {
  const copy = branchOf(branch, branch.status, AS_IT_IS)
  copy.since = branch.since
  copy.until = branch.until
  copy.took = branch.took
  return copy
}

export class EndedList {
  readonly #held: Held
  #list: (Ended | undefined)[] = []
  /** How many items at the front of the list are already removed. Shifting a long list each time would be slow. */
  #removed = 0
  #weight = 0
  /** How many were forgotten because too many waited. */
  dropped = 0
  omissions = new Omissions()
  /** The last record with a transaction that is no longer in the list, or never was. */
  lacksUpTo = 0

  constructor(held: Held) {
    this.#held = held
  }

  get size(): number {
    return this.#list.length - this.#removed
  }

  get weight(): number {
    return this.#weight
  }

  get oldest(): Ended | undefined {
    return this.#list[this.#removed]
  }

  add(ended: Ended): void {
    this.#list.push(ended)
    this.#count(ended.weight)
    this.#dropOldest()
  }

  #dropOldest(): void {
    while (this.#held.bytes > this.#held.max && this.size > 0) {
      this.dropped++
      this.#omitOldest()
    }
  }

  /** Notes a transaction that is not added. See Omissions.add. */
  leaveOut(kind: Kind, begun: number, index?: number): void {
    this.omissions.add(kind, begun, index)
    this.lacksUpTo = Math.max(this.lacksUpTo, index ?? 0)
  }

  forgetBefore(busy: number): void {
    for (let { oldest } = this; oldest && oldest.busy < busy; oldest = this.oldest) this.#omitOldest()
  }

  #omitOldest(): void {
    const { kind, session, index } = this.oldest!
    this.omissions.add(kind, session.beginTime, index)
    this.#forgetOldest()
  }

  #forgetOldest(): void {
    const { weight, index } = this.#list[this.#removed]!
    if (Number.isFinite(index)) this.lacksUpTo = Math.max(this.lacksUpTo, index)
    this.#count(-weight)
    this.#list[this.#removed++] = undefined
    if (this.#removed < 1024 || this.#removed < this.size) return
    this.#list = this.#list.slice(this.#removed)
    this.#removed = 0
  }

  #count(bytes: number): void {
    this.#weight += bytes
    this.#held.bytes += bytes
  }

  /** Notes that all transactions that have ended so far are in the log up to this record. */
  seal(index: number): void {
    for (let i = this.#list.length - 1; i >= this.#removed && this.#list[i]!.index === Number.POSITIVE_INFINITY; i--) {
      this.#list[i]!.index = index
    }
  }

  /**
   * The oldest transactions that ended up to record `upTo`, with a weight of about `bytes`. Those of one record are
   * never split.
   */
  next(upTo: number, bytes: number): Ended[] {
    const found: Ended[] = []
    let weight = 0
    for (let i = this.#removed; i < this.#list.length; i++) {
      const ended = this.#list[i]!
      if (ended.index > upTo || (weight >= bytes && ended.index > found.at(-1)!.index)) break
      found.push(ended)
      weight += ended.weight
    }
    return found
  }

  /** Forgets what is in the history. */
  written(upTo: number): void {
    this.omissions.recorded(upTo)
    while (this.size > 0 && this.#list[this.#removed]!.index <= upTo) this.#forgetOldest()
  }

  /**
   * Moves all transactions to a new list, and leaves this one empty, because a former leader may still be working on
   * it.
   */
  handOver(held: Held): EndedList {
    const next = new EndedList(held)
    next.#list = this.#list.slice(this.#removed)
    next.#count(this.#weight)
    this.#list = []
    this.#removed = 0
    this.#count(-this.#weight)
    next.lacksUpTo = this.lacksUpTo
    next.omissions = this.omissions
    this.omissions = new Omissions()
    next.#dropOldest()
    return next
  }

  clear(): void {
    this.written(Number.POSITIVE_INFINITY)
  }

  *[Symbol.iterator](): Generator<Ended> {
    for (let i = this.#removed; i < this.#list.length; i++) yield this.#list[i]!
  }
}
