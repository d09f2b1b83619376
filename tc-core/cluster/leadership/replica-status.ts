// What a node remembers of one of its replicas between two decisions.
import { OUTAGE_MS, RESERVATION_MS, TICK_MS, TROUBLE_MS } from '../../link/failover-times.ts'
import type { Replica } from '../../replica/replica.ts'

export class ReplicaStatus {
  readonly replica: Replica
  /** Since when no living node leads (ms); 0: a living node leads, or this has to be checked again. */
  leaderlessSince: number
  /** Until when the lead is reserved for another node (ms). */
  reservedUntil = 0
  reservedFor = ''
  /** Until when this node should take the lead that was transferred to it (ms). */
  acceptUntil = 0
  /** The term in which this node led at the last check; 0: it did not lead. */
  ledIn = 0
  /** The term that this node knew as a follower at the last check; 0: it has not followed yet. */
  followedIn = 0
  /** Since when this node leads but cannot serve (ms); 0: it serves, or does not lead. */
  troubledSince = 0
  /** The end of the log at the last check, and when it moved last (ms). */
  #index = 0
  #movedAt = 0
  #observedAt = 0
  /** When the log was read, or a record arrived (ms). */
  readAt: number
  /** Since when the preferred leader could take the fragment back (ms); 0: it cannot. */
  returnableSince = 0
  /** Since when another node writes much more quickly than this leader (ms); 0: none does. */
  slowerSince = 0
  /** Since when this replica, which is placed elsewhere now, is no longer needed (ms); 0: it is needed. */
  freeSince = 0
  /** Another node knows records that this replica cannot find in the store, and since when (ms). */
  behind: { readonly since: number; readonly text: string } | null = null
  moving = false
  /** When this node began to claim the lead (ms). */
  claimingSince = 0

  constructor(replica: Replica, now: number) {
    this.replica = replica
    this.leaderlessSince = now
    this.readAt = now
  }

  /**
   * Records whether this replica leads without being able to serve.
   * @param storeSilence how long the store has not answered this node (ms). An idle leader would notice that only at
   * the next request
   */
  observeService(now: number, storeSilence: number): void {
    const { role, index, leading } = this.replica
    if (index !== this.#index) this.#movedAt = now
    this.#index = index
    const isCutOff = storeSilence >= OUTAGE_MS && now - this.#movedAt >= OUTAGE_MS
    if (role !== 'leader' || (leading && !isCutOff)) this.troubledSince = 0
    else if (this.troubledSince === 0) this.troubledSince = now
    // Time in which this process was too busy to check does not count, because it could not read the store's answer
    // either.
    else if (!this.isFailing(this.#observedAt)) this.troubledSince += Math.max(0, now - this.#observedAt - TICK_MS)
    this.#observedAt = now
  }

  /** Reserves the lead for a node that has it or is about to take it. */
  reserve(to: string, now: number): void {
    this.reservedFor = to
    this.reservedUntil = now + RESERVATION_MS
  }

  /** Records what a follower sees: the newest leader in the log, and whether a living node says that it leads. */
  observeLeader(isLed: boolean, now: number): void {
    const { term, lastLeader } = this.replica
    // A new leader's record may arrive before its announcement. Without the reservation, it would look like a leader
    // that has given up.
    const isNews = this.followedIn > 0 && term > Math.max(this.followedIn, this.ledIn)
    if (isNews && lastLeader !== '') this.reserve(lastLeader, now)
    this.followedIn = term
    this.ledIn = 0
    this.returnableSince = this.slowerSince = 0
    if (isLed) this.behind = null
    if (isLed) this.leaderlessSince = this.reservedUntil = 0
    else this.leaderlessSince ||= now
  }

  /** This replica has led without being able to serve for longer than a moment. */
  isFailing(now: number): boolean {
    return this.troubledSince > 0 && now - this.troubledSince >= TROUBLE_MS
  }
}
