// A snapshot is the state after exactly one record, also if the requests of one turn fill several.
import test from 'ava'
import { openMemory } from '../../../../tc-core/storage/memory.ts'
import { NodeHarness } from '../../../support/coordinator.ts'
import { eventually } from '../../../support/eventually.ts'

test('safety rule 3: a snapshot that is due waits for the last of several records', async (t) => {
  const storage = openMemory()
  const [first, next] = [{ recordBytes: 200, snapshots: { records: 3 } }, {}].map(
    (more) => new NodeHarness({ storage, ...more })
  ) as [NodeHarness, NodeHarness]
  for (const { node } of [first, next]) t.teardown(() => node.stop(0))
  await first.node.start()
  await Promise.all(Array.from({ length: 40 }, () => first.begin()))
  await eventually(() => first.node.health.fragments[0]!.snapshotIndex > 0)
  await first.node.stop(0)
  await next.node.start()
  t.like(next.node.health.fragments[0], { trouble: null, transactions: 40 })
})
