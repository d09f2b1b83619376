// What a node reports about the whole cluster, as metrics.

import type { Automation } from '../cluster/automation/automation.ts'
import { storeFamilies } from '../cluster/stores/store-metrics.ts'
import { counter, type Family, gauge } from '../telemetry/metrics.ts'
import type { ClusterNodeHealth } from './cluster-node.ts'

export function clusterFamilies(
  node: string,
  health: () => ClusterNodeHealth,
  automation: Pick<Automation, 'sampled' | 'fragments'>,
  undeliveredCalls: () => number
): Family[] {
  const missing = () => health().missingReplicas.reduce((sum, { has, wants }) => sum + wants - has, 0)
  return [
    ...storeFamilies(node, () => health().stores),
    counter('seata_rm_calls_undelivered_total', 'Phase-two calls whose RM was connected to no gateway.', () => [
      { labels: { node }, value: undeliveredCalls() }
    ]),
    gauge('seata_replicas_missing', 'Missing replicas of all fragments in the cluster, as this node sees it.', () => [
      { labels: { node }, value: missing() }
    ]),
    gauge('seata_cluster_fragments', 'Fragments of the cluster that take new transactions, and closed ones.', () =>
      Object.entries(automation.fragments).map(([state, value]) => ({ labels: { node, state }, value }))
    ),
    counter(
      'seata_fragment_samples_total',
      'How often this node has sampled the load of a fragment that it leads.',
      () => [...automation.sampled].map(([fragment, value]) => ({ labels: { node, fragment }, value }))
    )
  ]
}
