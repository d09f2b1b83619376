// Decides whether a node should lead a fragment: a pure function of what the node knows. There is no vote. Each
// follower decides by itself, and then claims the next index of the log, where only one claim can succeed
// (replication/claim.ts). So a wrong decision costs time, and never safety.
//
// What a follower does depends on the last leader, which is the node that the newest lead record names. A node
// whose links are silent shows that it lives by moving a *counter* in the store (neighbors/store-heartbeat.ts).
//
//   the last leader                                      the follower
//   is heard, and says that it leads                     follows
//   is silent, and its counter moves or is unknown       waits, because the leader may still serve (`inDoubt`)
//   is silent, and its counter stands still              claims in its turn
//   refuses connections, or has left the cluster         claims in its turn
//   is heard, but no longer leads or cannot serve        claims in its turn, but later if its own writes are slow
//   has just claimed the lead, or was just given it      waits until the reservation ends
//
// The turns follow the fragment's placement. A node waits `ELECTION_STEP_MS` for each ready node before it, so that the
// first usually wins without a contest. It waits longer if it has not heard from one of the nodes before it yet.
//
// replicas.ts acts on the decision, and adds three conditions:
// - The node's standing allows claims (neighbors/standing.ts).
// - A node that has just started has heard from all others, or has waited long enough for them.
// - No other node announces records that this replica cannot find in the store, which may have lost them.
//
// A living leader needs no election to move its lead. It transfers the lead when it stops, when the fragment is placed
// elsewhere, when the preferred leader has caught up, or when another node writes much more quickly (store-paths.ts).
// link/failover-times.ts has the times.
import { ELECTION_STEP_MS, SLOW_WRITE_MS, UNHEARD_MS } from '../../link/failover-times.ts'

/** On a slow store, a living leader may stall for the time of this many calls, but at most for `maxMs`. */
const SLOW_STORE = { calls: 8, maxMs: 3_000 }

export interface ElectionView {
  readonly now: number
  readonly me: string
  /** The nodes with replicas, the preferred leader first. */
  readonly placement: readonly string[]
  /** A living node says that it leads and serves, in a term at least as new as ours. */
  readonly led: boolean
  /** Name of the node with the newest lead record; empty when there is none. */
  readonly lastLeader: string
  /** Since when no node leads, and the last leader is known to have stopped (ms). */
  readonly leaderlessSince: number
  /** Until when the lead is reserved for another node (ms). */
  readonly reservedUntil: number
  /** How long this node's own calls to the store take (ms). Measuring that costs some writes. */
  storeMs(): number
  alive(name: string): boolean
  /** The node is alive and could lead, because its store answers. */
  ready(name: string): boolean
  /** The node was heard at least once, or is proven dead. About other nodes it is too early to decide. */
  known(name: string): boolean
  /** The node's process has ended, or it sends nothing and its counter in the store stands still. */
  gone(name: string): boolean
}

/** The last leader may still be running. It is not deposed before it is known to have died or stopped leading. */
export function inDoubt({ me, lastLeader, alive, gone }: ElectionView): boolean {
  return lastLeader !== '' && lastLeader !== me && !alive(lastLeader) && !gone(lastLeader)
}

/** Whether this node should claim the lead now. */
export function shouldLead(view: ElectionView): boolean {
  const { now, me, placement, lastLeader } = view
  if (view.led || now < view.reservedUntil || !placement.includes(me) || inDoubt(view)) return false
  const nodesBefore = placement.slice(0, placement.indexOf(me))
  const living = nodesBefore.filter((name) => view.ready(name)).length
  // Without a lead record (a snapshot covers it), any of the other nodes may be leading.
  const unknown = (lastLeader === '' ? placement : nodesBefore).some((name) => name !== me && !view.known(name))
  return now - view.leaderlessSince >= living * ELECTION_STEP_MS + (unknown ? UNHEARD_MS : 0) + patienceOf(view)
}

/**
 * Extra time for a living leader if the store is slow for this node too. This node would do no better, and its claims
 * would slow down its other leads.
 */
function patienceOf({ me, lastLeader, alive, storeMs }: ElectionView): number {
  const ms = lastLeader !== me && alive(lastLeader) ? storeMs() : 0
  return ms >= SLOW_WRITE_MS ? Math.min(SLOW_STORE.calls * ms, SLOW_STORE.maxMs) : 0
}
