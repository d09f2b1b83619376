// Registrations that wait for a row, first come first served. Clients would otherwise poll, and some would never get
// the row. The queues are a leader's note, not state: a waiter has been promised nothing, and simply runs again when
// the row is free or its time is up.
//
// A request does not wait if it exceeds 4,096 characters, needs locks from several fragments, or comes from seata-go or
// a Java client before 2.3.
import type { Request } from '../model/inputs.ts'
import type { Row } from '../model/lock-key.ts'
import type { Due } from '../model/timers.ts'
import type { Conflict } from '../state/locks.ts'
import type { State } from '../state/state.ts'
import { keeps } from './rules.ts'
import type { Settings } from './settings.ts'

/** Waiters of one row, and of a fragment. Further ones are refused at once. */
export const MAX_WAITERS_OF_ROW = 128
export const MAX_WAITERS = 4_096
/** A registration waits at most so many times `lockWait` in all, however quickly the row changes hands. */
const TURNS = 5

export interface Waiter {
  readonly xid: string
  /** A transaction of this fragment waits with its request, one of another fragment with its branch. */
  readonly request?: Request
  readonly branchId?: bigint
  /** The end of the wait (Unix ms). */
  readonly until: number
  /**
   * Handles the registration again.
   * @param until 0 if it must not wait any longer
   */
  retry(until: number): void
}

/** What the queues need of the fragment. */
interface Host {
  readonly state: State
  readonly settings: Settings
  readonly now: number
  readonly timers: { set(item: Due, at: number): void; remove(item: Due): void }
}

interface Queue extends Due {
  readonly key: string
  readonly resourceId: string
  readonly row: Row
  /** The XID of the transaction that has the row. */
  holder: string
  waiters: Waiter[]
}

export class RowQueues {
  size = 0
  readonly #f: Host
  readonly #byRow = new Map<string, Queue>()
  readonly #byHolder = new Map<string, Set<Queue>>()
  readonly #byBranch = new Map<bigint, Queue>()
  /** The queues whose holder or waiters have changed in this step. */
  readonly #touched = new Set<Queue>()

  constructor(f: Host) {
    this.#f = f
  }

  /** Until when a registration that arrives now may wait (Unix ms). */
  get deadline(): number {
    return this.#f.now + TURNS * this.#f.settings.lockWait
  }

  /** Returns false if the registration has to be refused. */
  add(resourceId: string, conflict: Conflict, waiter: Waiter): boolean {
    const f = this.#f
    const until = Math.min(waiter.until, this.#patienceWith(conflict))
    if (until <= f.now || this.size >= MAX_WAITERS) return false
    const queue = this.#queueOf(resourceId, conflict.row)
    if (queue.waiters.length >= MAX_WAITERS_OF_ROW) return false
    queue.waiters.push(waiter)
    this.size++
    if (waiter.branchId !== undefined) this.#byBranch.set(waiter.branchId, queue)
    this.#setHolder(queue, conflict.owner.xid)
    if (queue.heapIndex < 0 || until < queue.at) f.timers.set(queue, until)
    return true
  }

  /** The waiter for this branch of another fragment. */
  find(branchId: bigint): Waiter | undefined {
    return this.#byBranch.get(branchId)?.waiters.find((waiter) => waiter.branchId === branchId)
  }

  /** This branch no longer wants its rows. */
  cancel(branchId: bigint): void {
    const queue = this.#byBranch.get(branchId)
    if (!queue) return
    this.#take(queue, (waiter) => waiter.branchId === branchId)
    this.#touched.add(queue)
  }

  /** The transaction may have freed rows, or begun to roll back. */
  holderChanged(xid: string): void {
    if (this.#byHolder.size > 0) for (const queue of this.#byHolder.get(xid) ?? []) this.#touched.add(queue)
  }

  /**
   * Call this at the end of each step, so that a freed row goes to its first waiter before a new request can take it.
   */
  serve(): void {
    if (this.#touched.size === 0) return
    for (const queue of this.#touched) {
      this.#touched.delete(queue)
      this.#serve(queue)
    }
  }

  *requests(): Iterable<Request> {
    for (const { waiters } of this.#byRow.values()) for (const { request } of waiters) if (request) yield request
  }

  #serve(queue: Queue): void {
    const { state, timers, now } = this.#f
    while (queue.waiters.length > 0) {
      const conflict = state.locks.conflict('', queue.resourceId, [queue.row])
      const patience = conflict ? this.#patienceWith(conflict) : Number.POSITIVE_INFINITY
      const mayGoOn = (waiter: Waiter, place: number) => (conflict ? waiter.xid === conflict.owner.xid : place === 0)
      const next = this.#take(queue, mayGoOn)
      const late = next.length > 0 ? [] : this.#take(queue, ({ until }) => Math.min(until, patience) <= now)
      for (const waiter of next) waiter.retry(waiter.until)
      for (const waiter of late) waiter.retry(0)
      if (next.length + late.length > 0) continue
      this.#setHolder(queue, conflict!.owner.xid)
      return timers.set(queue, Math.min(patience, ...queue.waiters.map(({ until }) => until)))
    }
    this.#setHolder(queue, '')
    this.#byRow.delete(queue.key)
    // Otherwise this queue would be served again, and would remove a new queue of the same row.
    this.#touched.delete(queue)
    timers.remove(queue)
  }

  /**
   * Until when requests may wait for this holder (Unix ms). They never wait for a rollback, because a waiter has locked
   * the row in its database, where the rollback needs it. A holder that takes long may be stuck or in a deadlock,
   * possibly through other fragments or a database. The time limit ends all such waits.
   */
  #patienceWith({ owner, branchId }: Conflict): number {
    const f = this.#f
    if (owner.rollbacking && keeps(f, 'yield-to-rollback')) return 0
    if (!keeps(f, 'short-wait')) return Number.POSITIVE_INFINITY
    const session = f.state.sessions.get(owner.xid)
    const since = session
      ? session.beginTime + (session.branch(branchId)?.since ?? 0)
      : owner.holdings.find((holding) => holding.branchId === branchId)!.checkedAt
    // The clock of an earlier leader may have been ahead.
    return since > f.now ? 0 : since + f.settings.lockWait
  }

  #queueOf(resourceId: string, row: Row): Queue {
    const key = JSON.stringify([resourceId, row.table, row.pk])
    const known = this.#byRow.get(key)
    if (known) return known
    const queue: Queue = {
      key,
      resourceId,
      row,
      holder: '',
      waiters: [],
      at: 0,
      heapIndex: -1,
      due: () => this.#serve(queue)
    }
    this.#byRow.set(key, queue)
    return queue
  }

  /** @param holder empty: none */
  #setHolder(queue: Queue, holder: string): void {
    if (queue.holder === holder) return
    const before = this.#byHolder.get(queue.holder)
    if (before?.delete(queue) && before.size === 0) this.#byHolder.delete(queue.holder)
    queue.holder = holder
    if (holder !== '') this.#byHolder.set(holder, (this.#byHolder.get(holder) ?? new Set()).add(queue))
  }

  #take(queue: Queue, fits: (waiter: Waiter, place: number) => boolean): Waiter[] {
    const taken = queue.waiters.filter(fits)
    if (taken.length > 0) queue.waiters = queue.waiters.filter((waiter, place) => !fits(waiter, place))
    this.size -= taken.length
    for (const { branchId } of taken) if (branchId !== undefined) this.#byBranch.delete(branchId)
    return taken
  }
}
