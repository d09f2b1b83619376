// What faults act on, and their building blocks: kill or pause a process, cut routes of the network.

import { ClusterLog } from '../../tc-core/cluster/metadata/cluster-log.ts'
import type { ClusterNode } from '../../tc-core/node/cluster-node.ts'
import { storeWith } from '../support/profile.ts'
import type { Random } from '../tc-core/core/random.ts'
import type { Cluster, Slot } from './cluster.ts'
import { KV_HOST, type Kv } from './kv.ts'
import type { Network } from './network.ts'
import type { Operator } from './operator.ts'
import type { SimStores } from './stores.ts'
import type { Time } from './time.ts'
import type { App } from './workload.ts'

export interface Stage {
  readonly time: Time
  readonly network: Network
  readonly kv: Kv
  readonly stores: SimStores
  readonly cluster: Cluster
  readonly apps: readonly App[]
  readonly resources: readonly string[]
  readonly operator: Operator
  readonly random: Random
  trace(text: string): void
}

/** Starts a fault that lasts `ms`. Returns its description and a function that ends it. */
export type Fault = (stage: Stage, ms: number) => { text: string; end?: () => void }

export type AnySlot = Slot<unknown>
export type Node = Slot<ClusterNode>

export function crash(slot: AnySlot, powerOff: boolean): { text: string; end: () => void } {
  slot.kill(powerOff)
  return { text: `${slot.name} ${powerOff ? 'loses power' : 'is killed'}`, end: () => slot.start() }
}

export function pause(slot: AnySlot): { text: string; end: () => void } {
  const { machine } = slot
  if (machine.paused) return { text: `${slot.name} is paused already`, end: () => {} }
  machine.pause()
  return { text: `${slot.name} is paused`, end: () => machine.resume() }
}

export function cutRoutes(stage: Stage, routes: readonly (readonly [string, string])[], text: string) {
  for (const [from, to] of routes) stage.network.cut(from, to)
  return {
    text,
    end: () => {
      for (const [from, to] of routes) stage.network.heal(from, to)
    }
  }
}

export function hosts({ cluster }: Stage): string[] {
  return [...cluster.nodes.map(({ host }) => host), ...cluster.gateways.map(({ host }) => host), KV_HOST]
}

/** The routes between two hosts in both directions. */
export function both(a: string, b: string): [string, string][] {
  return [
    [a, b],
    [b, a]
  ]
}

/** A node, and a host that it communicates with. */
export function pair(stage: Stage): [string, string] {
  const { random, cluster } = stage
  const node = random.pick(cluster.nodes).host
  const others = hosts(stage).filter((host) => host !== node)
  return [node, random.pick(others)]
}

export function leader(stage: Stage): AnySlot {
  const { cluster, random } = stage
  return cluster.leaderOf(random.below(cluster.total))
}

/** The cluster log, for a fault that changes it from the machine of a node. */
export function clusterLogAt({ kv, time }: Stage, { machine, name }: Node): ClusterLog {
  return new ClusterLog({
    storage: storeWith(),
    lane: kv.storage(machine).lane('meta'),
    cluster: 'sim',
    node: name,
    writer: 1n,
    now: () => time.now,
    sleep: (ms) => machine.sleep(ms),
    onTrouble: () => {},
    abandoned: () => false
  })
}

export function endAll(...ends: readonly (() => void)[]): void {
  for (const end of ends) end()
}
