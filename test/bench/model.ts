// Estimates what clusters can do that do not fit on this machine: from the CPU time that a transaction takes of gateway, nodes and store.
import { ETCD_NODES, type NodesMeasured } from './nodes.ts'
import { formatted } from './report.ts'
import type { Measured } from './results.ts'
import type { Round } from './round.ts'
import { cpuOf } from './shares.ts'

/** Cores that one process can use: Node's and Redis' do one thing at a time, etcd's members share their work out. */
const CORES = { gateway: 1, node: 1, etcd: 4, redis: 1 }
const ETCD_MEMBERS = 3
/** Beyond this share of a core queues grow. */
const USE = 0.7
const ESTIMATED_NODES = [3, 9, 30]

export interface ModelCosts {
  /** The nodes of the cluster that was measured. */
  readonly nodes: number
  /** CPU time per transaction (µs), of all processes of a kind together. */
  readonly cpu: { readonly gateway: number; readonly nodes: number; readonly store: number }
}

function costsOf(nodes: number, round: Round): ModelCosts {
  return {
    nodes,
    cpu: { gateway: cpuOf(round, 'gateway'), nodes: cpuOf(round, 'nodes'), store: cpuOf(round, 'store') }
  }
}

/** What was measured with the next larger number of nodes, or with the largest. */
export const nearest = (all: readonly ModelCosts[], nodes: number) =>
  all.find((one) => one.nodes >= nodes) ?? all.at(-1)!

/** Transactions per second that each kind can do, with a gateway beside every node. */
export function limits(nodes: number, store: 'etcd' | 'redis', { cpu }: ModelCosts): Record<string, number> {
  const perSecond = (cores: number, us: number) => (cores * USE * 1e6) / us
  // Every member of etcd has all writes to do.
  const storeCost = store === 'etcd' ? cpu.store / ETCD_MEMBERS : cpu.store
  return {
    gateways: perSecond(nodes * CORES.gateway, cpu.gateway),
    nodes: perSecond(nodes * CORES.node, cpu.nodes),
    store: perSecond(CORES[store], storeCost)
  }
}

const STORES = { etcd: 'On etcd with three members', redis: 'On one Redis' }

export function model({ costs, etcd }: NodesMeasured, commit: string): Record<string, Measured> {
  const date = new Date().toISOString()
  const all = {
    etcd: [costsOf(ETCD_NODES, etcd)],
    redis: costs.map(({ nodes, full }) => costsOf(nodes, full))
  }
  const us = (value: number) => formatted(value, 0)
  const measured = (['etcd', 'redis'] as const).map((store) => {
    const rows = ESTIMATED_NODES.map((nodes) => {
      const from = nearest(all[store], nodes)
      const most = limits(nodes, store, from)
      const [first] = Object.entries(most).sort(([, a], [, b]) => a - b)
      const { cpu } = from
      return [
        String(nodes),
        `${us(cpu.gateway)}, ${us(cpu.nodes)}, ${us(cpu.store)}`,
        String(from.nodes),
        ...Object.values(most).map(us),
        us(first![1]),
        first![0]
      ]
    })
    const table = {
      title: STORES[store],
      what: `Limit = processes × cores per process × ${USE} / CPU time per transaction with one AT branch at full load. A gateway, a node and Redis use one core, an etcd member ${CORES.etcd}; every etcd member does all the work. The estimate assumes one gateway for each node.`,
      head: [
        'nodes',
        'µs per transaction: gateways, nodes, store',
        'measured with nodes',
        'limit of the gateways, tx/s',
        'limit of the nodes',
        'limit of the store',
        'estimate',
        'bottleneck'
      ],
      rows
    }
    return [store, { date, commit, table, raw: all[store] }] as const
  })
  return Object.fromEntries(measured)
}
