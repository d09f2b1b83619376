// The cluster as one node sees it, for operators: settings, members, fragments, and what is moving.

import type { ListedNames } from '../../base/transaction-names.ts'
import type { FragmentLoad } from '../../link/link-frames.ts'
import { limitSettings } from '../metadata/begin-limits.ts'
import type { ClusterSettings } from '../metadata/cluster-settings.ts'
import type { ClusterState, Member } from '../metadata/cluster-state.ts'
import { effectiveSettings, type PlacementRules } from '../metadata/placement.ts'
import type { Peers } from '../neighbors/peers.ts'
import type { StoreHealth } from '../stores/store-health.ts'
import { tablesOf } from './table-status.ts'
import type { TableStatus } from './table-view.ts'

export interface MemberStatus extends Member {
  readonly up: boolean
  /** For how long the member has given no sign of life (ms); null if it is up. */
  readonly silentFor: number | null
  /** The numbers of fragments that the member holds, and that it leads. */
  readonly replicas: number
  readonly leads: number
}

export interface FragmentStatus {
  readonly fragment: number
  /** The number of the store that has its log. */
  readonly store: number
  /** Null if no node leads it. */
  readonly leader: string | null
  /** The nodes that should have a replica, the preferred leader first. */
  readonly nodes: readonly string[]
  /** The fragment was added after the cluster was created. */
  readonly added: boolean
  /** The fragment takes no new transactions. */
  readonly closed: boolean
  /** The load at the leader's last sample; null if there is none. */
  readonly load: Pick<FragmentLoad, 'transactions' | 'maxTransactions' | 'locks' | 'requests'> | null
}

/** A fragment whose replicas are moving between nodes. */
export interface Move {
  readonly fragment: number
  /** The nodes that still hold a replica, but are about to give it up. */
  readonly from: readonly string[]
  /** The nodes that are reading the log to build a replica. */
  readonly to: readonly string[]
}

export interface ClusterStatus {
  readonly cluster: string
  /** The node that reports this. */
  readonly node: string
  readonly protocol: number
  readonly settings: ClusterSettings
  /** What the cluster was created with. These values never change. */
  readonly created: { readonly fragments: number; readonly lockParts: number }
  readonly members: readonly MemberStatus[]
  readonly fragments: readonly FragmentStatus[]
  readonly moves: readonly Move[]
  readonly stores: readonly StoreHealth[]
  /** The stores that this node was given and the cluster does not use. */
  readonly unusedStores: readonly { readonly url: string; readonly reason: string }[]
  readonly tables: readonly TableStatus[]
}

export interface StatusSources extends Pick<ClusterStatus, 'stores' | 'unusedStores'> {
  readonly cluster: string
  /** Name of this node. */
  readonly name: string
  readonly state: ClusterState
  readonly rules: PlacementRules
  readonly peers: Peers
  /** The fragments that this node holds, and those that it leads. */
  readonly holds: ReadonlySet<number>
  readonly leads: ReadonlySet<number>
  /** For how long a member has given no sign of life (ms); 0 if it lives. */
  silence(name: string): number
  readonly listed: ListedNames
  /** By fragment. */
  readonly loads: ReadonlyMap<number, FragmentLoad>
}

export function statusOf(sources: StatusSources): ClusterStatus {
  const { cluster, name, state, rules, stores, unusedStores } = sources
  const { fragments, lockParts, protocol, total } = state
  const numbers = Array.from({ length: total }, (_, fragment) => fragment)
  return {
    cluster,
    node: name,
    protocol,
    stores,
    unusedStores,
    settings: { ...effectiveSettings(state, rules), ...limitSettings(sources.listed) },
    created: { fragments, lockParts: lockParts || 1 },
    members: [...state.members.values()].map((member) => memberOf(member, sources)),
    fragments: numbers.map((fragment) => fragmentOf(fragment, sources)),
    moves: numbers.flatMap((fragment) => moveOf(fragment, sources) ?? []),
    tables: tablesOf(state.layout, sources.loads)
  }
}

function memberOf(member: Member, { name: me, peers, silence, holds, leads }: StatusSources): MemberStatus {
  const { name } = member
  const peer = peers.get(name)
  if (name === me) return { ...member, up: true, silentFor: null, replicas: holds.size, leads: leads.size }
  const up = peer?.alive ?? false
  const silentFor = up ? null : silence(name)
  return { ...member, up, silentFor, replicas: peer?.follows.size ?? 0, leads: up ? peer!.leads.size : 0 }
}

function fragmentOf(fragment: number, { name: me, state, peers, leads, loads }: StatusSources): FragmentStatus {
  const leader = leads.has(fragment) ? me : (peers.leaderOf(fragment)?.peer.name ?? null)
  const load = loads.get(fragment)
  return {
    fragment,
    store: state.stores.of(fragment),
    leader,
    nodes: state.candidatesOf(fragment),
    added: fragment >= state.fragments,
    closed: state.closed.has(fragment),
    load: load ? shown(load) : null
  }
}

/** The part of a load that operators see. The other fields are for the automation. */
function shown({ transactions, maxTransactions, locks, requests }: FragmentLoad): FragmentStatus['load'] {
  return { transactions, maxTransactions, locks, requests }
}

function moveOf(fragment: number, { name: me, state, peers, holds }: StatusSources): Move | null {
  const placed = state.nodesOf(fragment)
  const hasIt = (name: string) =>
    name === me ? holds.has(fragment) : (peers.get(name)?.follows.has(fragment) ?? false)
  const lives = (name: string) => name === me || peers.get(name)?.alive === true
  const from = [...state.members.keys()].filter((name) => !placed.includes(name) && lives(name) && hasIt(name))
  const to = placed.filter((name) => lives(name) && !hasIt(name))
  return from.length + to.length === 0 ? null : { fragment, from, to }
}
