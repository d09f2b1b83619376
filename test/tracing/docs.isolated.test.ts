// docs/reference/traces.md names every span, event and attribute, and docs/reference/metrics.md every metric.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { GatewayMetrics, leaderlessFamily, registeredFamily, routeFamily } from '../../gateway/clients/metrics.ts'
import { problemFamily } from '../../plugin/alerts/alerts.ts'
import { certificateGauge } from '../../plugin/alerts/certificate.ts'
import { serviceFamilies } from '../../plugin/alerts/service-watch.ts'
import { transactionGauges } from '../../plugin/alerts/transaction-gauges.ts'
import type { Automation } from '../../tc-core/cluster/automation/automation.ts'
import { clusterFamilies } from '../../tc-core/node/cluster-metrics.ts'
import type { ClusterNodeHealth } from '../../tc-core/node/cluster-node.ts'
import { NodeMetrics } from '../../tc-core/replica/common/metrics.ts'
import { CountedNames } from '../../tc-core/telemetry/counted-names.ts'
import { memory } from '../../tc-core/telemetry/memory.ts'
import { Attribute, EventName, SpanName } from '../../tc-core/telemetry/span-names.ts'

const read = (name: string) => readFileSync(join(import.meta.dirname, '../../docs', name), 'utf8')
const page = read('reference/traces.md')

test('the docs name every span, event and attribute, and no others', (t) => {
  const words = [...Object.values(SpanName), ...Object.values(EventName), ...Object.values(Attribute)]
  for (const word of words) t.true(page.includes(`\`${word}\``), word)
  const named = [...page.matchAll(/`(seata\.[a-z._]+)`/g)].map(([, word]) => word!)
  for (const word of named) t.true((words as string[]).includes(word), word)
})

test('the docs name every metric, and no others', (t) => {
  const zero = () => 0
  const families = [
    ...new NodeMetrics().families('n', () => []),
    ...new GatewayMetrics().families({ connections: zero, waiting: zero, parked: zero, calls: zero }),
    ...new CountedNames().families('n'),
    routeFamily(zero),
    leaderlessFamily(() => []),
    registeredFamily(() => []),
    ...clusterFamilies('n', () => ({}) as ClusterNodeHealth, {} as Automation, zero),
    ...transactionGauges('n', { overviews: [], isComplete: true }, zero),
    certificateGauge(() => 0),
    problemFamily(() => []),
    ...serviceFamilies(() => [])
  ]
  t.true(families.length > 20)
  const names = [...families, ...memory.families].map(({ name }) => name).concat('seata_build_info')
  const named = [...read('reference/metrics.md').matchAll(/`(seata_[a-z_]+)`/g)].map(([, name]) => name!)
  t.deepEqual([...new Set(named)].sort(), names.sort())
})
