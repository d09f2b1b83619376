// Keeps requests while no node serves their fragment, within limits. They go on when it is served, and fail when their
// time is up.

import { hash } from 'node:crypto'
import type { Clock } from '../../tc-core/base/runtime.ts'
import type { Upstream } from '../../tc-core/link/contract.ts'
import { PARK_MS } from '../../tc-core/link/failover-times.ts'
import type { Pending } from '../clients/pending.ts'
import { DECISION } from '../clients/wait-policy.ts'
import { Outages } from './outages.ts'
import { deadlineOf } from './retry-policy.ts'

const MAX_PARKED_BYTES = 64 * 1024 * 1024
/** A decision is little more than an XID. A larger one must not push out many other requests. */
const MAX_EVICTING_BYTES = 1024
const SWEEP_MS = 20

export interface ParkOptions {
  readonly max: number
  /** See GatewayOptions. */
  readonly outageWait: number
  readonly clock: Clock
  readonly upstream: Pick<Upstream, 'serves' | 'reachedAt'>
  /** The fragment of these requests is served. */
  resume(parked: readonly Pending[]): void
  /** The request's fragment was not served in time. */
  expired(pending: Pending): void
  /** A decision has taken the place of the request. */
  evicted(pending: Pending): void
}

export class Park {
  readonly #options: ParkOptions
  readonly #outages = new Outages()
  readonly #byFragment = new Map<number, Set<Pending>>()
  /** The requests that give their place to a decision, oldest first. */
  readonly #evictable = new Set<Pending>()
  /**
   * The keys of the parked rollbacks that no client waits for. Each is kept once, so that one client's retries leave
   * capacity for others.
   */
  readonly #unattended = new Set<string>()
  #bytes = 0
  #size = 0
  /** The number of all fragments. */
  #total = 0
  /** Set while requests are parked or a fragment is out of service. */
  #stopSweeper: (() => void) | null = null
  #isStopped = false

  constructor(options: ParkOptions) {
    this.#options = options
  }

  get size(): number {
    return this.#size
  }

  /**
   * Returns false if the park is full, or the same unattended rollback is here already. A request may take at most half
   * of the bytes that are left, so large requests are refused before small ones.
   */
  add(pending: Pending): boolean {
    const bytes = pending.end - pending.start
    if (pending.policy === DECISION && bytes <= MAX_EVICTING_BYTES) this.#makeRoomFor(pending)
    if (!this.#hasRoomFor(pending)) return false
    if (pending.isUnattended) {
      const key = keyOf(pending)
      if (this.#unattended.has(key)) return false
      this.#unattended.add(key)
    }
    pending.move('routing', 'parked')
    pending.keep()
    let waiting = this.#byFragment.get(pending.awaited)
    if (!waiting) this.#byFragment.set(pending.awaited, (waiting = new Set()))
    waiting.add(pending)
    if (!pending.policy.persists) this.#evictable.add(pending)
    this.#size++
    this.#bytes += bytes
    this.#keepSweeping()
    return true
  }

  #hasRoomFor({ start, end, policy: { room } }: Pending): boolean {
    return this.#size < room * this.#options.max && 2 * (end - start) <= room * MAX_PARKED_BYTES - this.#bytes
  }

  #makeRoomFor(decision: Pending): void {
    for (const oldest of this.#evictable) {
      if (this.#hasRoomFor(decision)) return
      this.#remove(oldest)
      this.#options.evicted(oldest)
    }
  }

  /**
   * Ends the outage of a fragment that has answered a request, even if it never seems to be ready. It may just be at
   * the limit of its load.
   */
  answered(fragment: number): void {
    if (this.#outages.some) this.#outages.observe(fragment, true, 0)
  }

  /** To be called when a fragment may have begun or ceased to be served. */
  servingChanged(fragment: number): void {
    const { upstream, clock } = this.#options
    const isServed = upstream.serves(fragment)
    this.#outages.observe(fragment, isServed, clock.steady())
    this.#keepSweeping()
    if (!isServed) return
    const waiting = this.#byFragment.get(fragment)
    if (!waiting) return
    const resumed = [...waiting]
    for (const pending of resumed) this.#remove(pending)
    this.#options.resume(resumed)
  }

  /** To be called with the number of all fragments, so that a removed one does not count as out of service. */
  fragmentsChanged(total: number): void {
    if (total !== this.#total) this.#outages.forget()
    this.#total = total
  }

  #keepSweeping(): void {
    if (!this.#isStopped && (this.#size > 0 || this.#outages.some))
      this.#stopSweeper ??= this.#options.clock.timer(SWEEP_MS, () => this.#sweep())
  }

  /** Polls the fragments, because upstreams do not report every change. */
  #sweep(): void {
    this.#stopSweeper = null
    for (const fragment of new Set([...this.#byFragment.keys(), ...this.#outages.fragments]))
      this.servingChanged(fragment)
    const now = this.#options.clock.steady()
    for (const pending of this.takeIf((pending) => this.isTimeUp(pending, now))) this.#options.expired(pending)
    this.#keepSweeping()
  }

  /**
   * A request that arrives during a long outage fails at once, unless a node is starting again. A retry always gets its
   * full time: the lost leader may have executed it, so its client needs the real answer.
   */
  isTimeUp(pending: Pending, now: number): boolean {
    if (now >= deadlineOf(pending)) return true
    const { upstream, outageWait } = this.#options
    const { awaited, arrivedAt } = pending
    if (pending.isRetry || pending.policy.persists) return false
    const before = this.#outages.lengthAt(awaited, arrivedAt)
    const since = this.#outages.lengthAt(awaited, now) - before
    return Math.max(before, since) >= outageWait && now - (upstream.reachedAt ?? 0) > PARK_MS
  }

  /** Whether an election would have ended the outage by now. */
  hasLongOutage(fragment: number, now: number): boolean {
    return this.#outages.lengthAt(fragment, now) >= Math.min(PARK_MS, this.#options.outageWait)
  }

  stop(): void {
    this.#isStopped = true
    this.#stopSweeper?.()
  }

  /** Removes and returns the requests that match. Those of one fragment are in the order of their arrival. */
  takeIf(fits: (pending: Pending) => boolean): Pending[] {
    const taken: Pending[] = []
    for (const waiting of this.#byFragment.values())
      for (const pending of waiting) if (fits(pending)) taken.push(pending)
    for (const pending of taken) this.#remove(pending)
    return taken
  }

  #remove(pending: Pending): void {
    pending.move('parked', 'routing')
    const waiting = this.#byFragment.get(pending.awaited)!
    waiting.delete(pending)
    if (waiting.size === 0) this.#byFragment.delete(pending.awaited)
    this.#evictable.delete(pending)
    this.#size--
    this.#bytes -= pending.end - pending.start
    if (pending.isUnattended) this.#unattended.delete(keyOf(pending))
  }
}

/** A hash, because a client may make the request as large as a frame. */
function keyOf({ client, bytes, start, end }: Pending): string {
  return hash('sha256', bytes.subarray(start, end)) + client.applicationId
}
