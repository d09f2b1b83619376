// A store that goes back in time during a change of leader: the log forks, and neither history is shorter than the other.
import test from 'ava'
import { isForked } from '../../../../tc-core/replica/follower/log-end.ts'
import { Keys } from '../../../../tc-core/replication/keys.ts'
import { encodeRecord, RecordKind } from '../../../../tc-core/replication/record.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

const LOST = /the store has lost data that it had confirmed/
const snapshots = { records: 1_000 }

test('two logs have forked if they disagree on where a term begins', (t) => {
  const forks = (index: number, term: number) => isForked({ term: 4, termStart: 10 }, { index, term })
  t.deepEqual([forks(10, 3), forks(11, 2), forks(9, 4)], [true, true, true])
  t.deepEqual([forks(9, 3), forks(10, 4), forks(20, 4), forks(20, 5)], [false, false, false, false])
  t.false(forks(20, 0), 'nodes of version 0.2 announce no terms')
  t.false(isForked({ term: 4, termStart: 0 }, { index: 3, term: 3 }), 'a snapshot covers the start of the term')
})

test('a leader that hears of a later one steps down, although the store has lost the claim', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const old = await cluster.node(1, { snapshots })
  const next = await cluster.node(2, { snapshots })
  const { client } = await cluster.gatewayTo([1, 2])
  await cluster.advance(2_000)
  const restore = cluster.backUp()
  old.machine.pause()
  await cluster.until(() => next.leads() === 1, 'the failover')
  const xid = await client.begin()
  restore()
  old.machine.resume()
  await cluster.advance(100)
  t.is(old.leads(), 0)
  await cluster.advance(3_000)
  t.like(await client.commit(xid), { resultCode: 0 })
})

test('a node does not lead a log in which a late write has replaced the claim of another node', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const keys = new Keys('test', 0)
  const first = await cluster.node(1, { snapshots })
  const second = await cluster.node(2, { snapshots })
  await cluster.advance(2_000)
  const { index, term } = first.health.fragments[0]!
  const restore = cluster.backUp()
  first.kill()
  await cluster.until(() => second.leads() === 1, 'the failover')
  const reached = second.health.fragments[0]!.index
  restore()
  // Appends of the dead leader arrive late, and are followed by a write of the second one, which found no anchor.
  for (let at = index + 1; at <= reached + 1; at++) {
    const header = { kind: RecordKind.Data, index: at, term: at > reached ? term + 1 : term, writer: 7n, node: 'n1' }
    cluster.data.values.set(keys.entry(at), encodeRecord({ ...header, payload: Buffer.alloc(0) }))
  }
  await cluster.until(() => LOST.test(second.health.trouble ?? ''), 'the loss')
  const fresh = await cluster.node(1, { snapshots })
  await cluster.advance(4_000)
  t.is(fresh.leads(), 0)
  t.regex(fresh.health.trouble ?? '', LOST)
})
