// A store whose reads may be stale, as those of a database are by default: a loss is told from reads that are behind.
import test from 'ava'
import type { Storage } from '../../../../tc-core/storage/common/port.ts'
import { StoredCluster } from './stored-cluster.ts'

const HALT = '{test:meta}:halt'

/** Two nodes, whose leader has just been killed, and an earlier state of their store. */
async function withoutLeader() {
  const cluster = new StoredCluster({ fragments: 1 })
  const values = cluster.values('A')
  const reads = { from: values }
  const store = cluster.storage('A')
  const read = (key: string) => (key.startsWith('{test:0}') ? reads.from : values).get(key) ?? null
  const storage: Storage = {
    ...store,
    profile: { ...store.profile, linearizableReads: false },
    lane: (name) => ({ ...store.lane(name), getMany: async (keys) => keys.map(read) })
  }
  const { nodes, committed } = await cluster.running(['A', 'A'], { storage, snapshots: { records: 1_000 } })
  const earlier = new Map(values)
  await committed()
  await cluster.advance(2_000)
  nodes.find((node) => node.leads() > 0)!.kill()
  return { cluster, values, reads, earlier, committed }
}

test('a loss that comes with the death of the leader is recorded', async (t) => {
  const { cluster, values, earlier } = await withoutLeader()
  values.clear()
  for (const entry of earlier) values.set(...entry)
  await cluster.advance(5_000)
  t.regex(String(values.get(HALT)), /is missing/)
})

test('reads that are far behind stop nothing for good, and leave no probe', async (t) => {
  const { cluster, values, reads, earlier, committed } = await withoutLeader()
  const probes = () => [...values.keys()].filter((key) => key.startsWith('{test:0}:probe')).length
  reads.from = earlier
  await cluster.advance(5_000)
  t.is(probes(), 1)
  reads.from = values
  await cluster.advance(2_000)
  t.deepEqual([await committed(), values.has(HALT), probes()], [12, false, 0])
})
