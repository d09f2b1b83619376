// Repair: moves the replicas of a node that is gone or keeps crashing to others, and takes the node in again when it is
// back.

import { settingsOf } from '../metadata/cluster-settings.ts'
import {
  type ClusterEffect,
  type ClusterState,
  type Member,
  NodeLeft,
  NodeRole,
  Placed,
  ROLES
} from '../metadata/cluster-state.ts'
import { CRASH_LOOP, isOnProbation, probationMs } from '../metadata/crashes.ts'
import { join, type PlacementRules, placementChanges } from '../metadata/placement.ts'
import { isTransient } from '../metadata/transient.ts'
import type { AutomationRule, Proposal, Sample } from './rule.ts'

/**
 * When a node is replaced, so are all others that have been gone for at least this share of `replaceAfter`. Otherwise
 * replicas would move to a node that is replaced a moment later.
 */
const TOGETHER = 0.8
/**
 * How long a fragment without a living replica waits for its nodes (ms). Those with lasting names may be restarting.
 */
const ORPHAN_MS = { transient: 600, named: 5_000 }
/** A transient node that is gone for this long is removed (ms). */
const FORGET_MS = 10_000

export class Repair implements AutomationRule {
  readonly isUrgent = true
  #sample: Sample | null = null

  /** This node's last entry in the cluster log, with which a peer joins again after it was removed. */
  #self: Member | undefined

  observe(sample: Sample, state?: ClusterState): void {
    this.#self = state?.members.get(sample.me) ?? this.#self
    this.#sample = sample
  }

  propose(state: ClusterState, rules: PlacementRules): Proposal | null {
    const sample = this.#sample
    if (!sample) return null
    const role = state.members.get(sample.me)?.role
    // An outsider's replicas could not take over, and they keep other peers from holding these fragments.
    if (sample.isOutsider && role === 'member')
      return replace([sample.me], 'it cannot link to the others', state, rules)
    if (sample.changesMembers === false) return null
    if (role === undefined && this.#self && isTransient(sample.me))
      return { effects: join(state, this.#self, rules), event: returnOf(sample.me) }
    // Only the node itself knows that it is back and reaches the store.
    if (role === 'replaced') return mayReturn(sample, state) ? takeIn(sample.me, state, rules) : null
    // Only members judge others, because only they use their counters in the store when they do not hear each other.
    if (role !== 'member') return null
    if (sample.crowding === 'severe' && hasOtherMember(sample, state))
      return replace([sample.me], 'its app leaves too little memory', state, rules)
    if (settingsOf(state.settings).replaceAfter === 0) {
      // Only nodes with lasting names can be waited for.
      const lost = new Map([...sample.lost].filter(([name]) => isTransient(name)))
      return forgetLost(sample, state, rules) ?? replaceHolders({ ...sample, lost }, state, rules)
    }
    return (
      forgetLost(sample, state, rules) ??
      replaceLost(sample, state, rules) ??
      replaceHolders(sample, state, rules) ??
      replaceCrashing(sample, state, rules)
    )
  }
}

function hasOtherMember({ me, silent }: Sample, state: ClusterState): boolean {
  return state.named('member').some((name) => name !== me && !silent.has(name))
}

/** A probation ends early if a member is missing: an unreliable node is better than none. */
function mayReturn(sample: Sample, state: ClusterState): boolean {
  const { me, uptime = 0, silent, crowding = 'none' } = sample
  if (crowding !== 'none') return !hasOtherMember(sample, state)
  if (!isOnProbation(state, me) || uptime >= probationMs(state.settings)) return true
  return state.named('member').some((name) => silent.has(name))
}

function replaceLost({ lost }: Sample, state: ClusterState, rules: PlacementRules): Proposal | null {
  const { replaceAfter } = settingsOf(state.settings)
  const limit = replaceAfter * 1_000
  // Draining nodes and learners have no replicas that others could miss.
  const goneFor = (ms: number) => state.named('member').filter((name) => (lost.get(name) ?? 0) >= ms)
  if (goneFor(limit).length === 0) return null
  return replace(goneFor(limit * TOGETHER), `no sign of life for ${replaceAfter} s`, state, rules)
}

/** A fragment whose nodes are all gone serves nobody, so it cannot wait for `replaceAfter`. */
function replaceHolders({ lost }: Sample, state: ClusterState, rules: PlacementRules): Proposal | null {
  const isGone = (name: string) => (lost.get(name) ?? 0) >= (isTransient(name) ? ORPHAN_MS.transient : ORPHAN_MS.named)
  if (![...state.placement.values()].some((nodes) => nodes.length > 0 && nodes.every(isGone))) return null
  return replace(state.named('member').filter(isGone), 'a fragment has no living replica', state, rules)
}

function forgetLost({ lost }: Sample, state: ClusterState, rules: PlacementRules): Proposal | null {
  const gone = [...state.members.keys()].filter((name) => isTransient(name) && (lost.get(name) ?? 0) >= FORGET_MS)
  if (gone.length === 0) return null
  const left = state.named('member').filter((name) => !gone.includes(name))
  return {
    effects: [...gone.map((name) => ({ type: NodeLeft.code, name }) as const), ...placementChanges(state, left, rules)],
    event: { event: 'leave', subject: gone.join(', '), text: `no sign of life for ${FORGET_MS / 1000} s` }
  }
}

function replaceCrashing(
  { crashing = [], silent }: Sample,
  state: ClusterState,
  rules: PlacementRules
): Proposal | null {
  const members = state.named('member')
  const gone = members.filter((name) => crashing.includes(name))
  if (gone.length === 0 || members.some((name) => silent.has(name) && !gone.includes(name))) return null
  return replace(gone, CRASH_LOOP, state, rules)
}

function replace(gone: readonly string[], why: string, state: ClusterState, rules: PlacementRules): Proposal | null {
  const left = state.named('member').filter((name) => !gone.includes(name))
  // At least one member has to remain to hold the fragments.
  if (left.length === 0) return null
  const changes = placementChanges(state, left, rules)
  const receivers = newHolders(state, changes)
  const text = receivers.length > 0 ? `${why}: replicas move to ${receivers.join(', ')}` : `${why}; no node is free`
  return {
    effects: [...gone.map((name) => roleOf(name, 'replaced')), ...changes],
    event: { event: 'replace', subject: gone.join(', '), text }
  }
}

function takeIn(name: string, state: ClusterState, rules: PlacementRules): Proposal {
  return {
    effects: [roleOf(name, 'member'), ...placementChanges(state, [...state.named('member'), name], rules)],
    event: returnOf(name)
  }
}

const returnOf = (name: string) => ({ event: 'return', subject: name, text: 'it is back, and gets its share again' })

function roleOf(name: string, role: (typeof ROLES)[number]): ClusterEffect {
  return { type: NodeRole.code, name, role: ROLES.indexOf(role) }
}

/** The nodes that get a replica which they do not have. */
function newHolders(state: ClusterState, changes: readonly ClusterEffect[]): string[] {
  const receivers = changes.flatMap((effect) => {
    if (effect.type !== Placed.code) return []
    const before = state.candidatesOf(effect.fragment)
    return effect.nodes.split(',').filter((name) => !before.includes(name))
  })
  return [...new Set(receivers)].sort()
}
