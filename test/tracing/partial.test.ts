// Processes are often traced one after the other. Transactions end in every combination.
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import test from 'ava'
import { transactionIds } from '../../plugin/telemetry/trace-ids.ts'
import { Tracing } from '../../tc-core/telemetry/tracing.ts'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { TestCluster } from '../tc-core/cluster/cluster.ts'

function sdk() {
  const exporter = new InMemorySpanExporter()
  const spanProcessors = [new SimpleSpanProcessor({ exporter })]
  const provider = new TracerProvider({ idGenerator: transactionIds, spanProcessors })
  return { exporter, tracing: new Tracing({ provider, ids: transactionIds, keep: ['rollback'] }) }
}

for (const traced of ['nodes', 'gateways'] as const) {
  test(`only ${traced} are traced: transactions are committed and rolled back, and there are spans`, async (t) => {
    const { exporter, tracing } = sdk()
    const cluster = new TestCluster(t)
    await cluster.node('n1', traced === 'nodes' ? { tracing } : {})
    await cluster.settled()
    const { client } = await cluster.gateway({}, traced === 'gateways' ? { tracing } : {})
    const c = await client()
    await c.registerRM('db')
    for (const [end, status] of [
      ['commit', GlobalStatus.Committed],
      ['rollback', GlobalStatus.Rollbacked]
    ] as const) {
      const { xid } = await c.begin()
      await c.register(xid, 'db', BranchType.TCC)
      t.is((await c[end](xid)).globalStatus, status)
    }
    t.true(exporter.getFinishedSpans().length > 0)
    t.deepEqual(
      cluster.log.lines.filter(({ level }) => level === 'error'),
      []
    )
  })
}
