// Decides whether a node should lead a fragment: a pure function of what the node knows. A wrong decision costs time, never safety: the log ensures
// that.
import { ELECTION_STEP_MS, SLOW_WRITE_MS, UNHEARD_MS } from '../../link/failover-times.ts'

/** On a slow store, a living leader may stall for so many calls, up to a limit. */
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
  /** How long this node's own calls of the store take (ms). To find out costs some writes. */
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

/** On a store that is slow for this node too, it would do no better, and its claims would slow down its other leads. */
function patienceOf({ me, lastLeader, alive, storeMs }: ElectionView): number {
  const ms = lastLeader !== me && alive(lastLeader) ? storeMs() : 0
  return ms >= SLOW_WRITE_MS ? Math.min(SLOW_STORE.calls * ms, SLOW_STORE.maxMs) : 0
}
