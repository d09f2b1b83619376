// A node acts once on every change of the cluster log, whatever caused the reading and whatever failed, and notices when it is no longer a member.

import test from 'ava'
import { ClusterFollower } from '../../../../tc-core/cluster/metadata/cluster-follower.ts'
import { join, leave } from '../../../../tc-core/cluster/metadata/placement.ts'
import { Keys } from '../../../../tc-core/replication/keys.ts'
import { encodeRecord, RecordKind } from '../../../../tc-core/replication/record.ts'
import { MemoryData, openMemory } from '../../../../tc-core/storage/memory.ts'
import { recordingLog } from '../../../support/log.ts'
import { storeWith } from '../../../support/profile.ts'

const rules = { fragments: 4, lockParts: 1, replicas: 3 }
const member = (name: string, link = `${name}:9091`) => ({ name, link, http: `${name}:7191` })

/** A node that records the versions on which it acted. It throws `failing`. */
function follower(data: MemoryData, node: string) {
  const seen = { applied: [] as number[], expelled: 0, failing: null as Error | null, log: recordingLog() }
  const cluster: ClusterFollower = new ClusterFollower({
    storage: storeWith(),
    lane: openMemory(data).lane(node),
    ...{ cluster: 'test', node, writer: BigInt(node.charCodeAt(1)), logger: seen.log },
    now: () => 0,
    sleep: () => new Promise((resolve) => setImmediate(resolve)),
    abandoned: () => false,
    apply: () => {
      if (seen.failing) throw seen.failing
      seen.applied.push(cluster.log.version)
    },
    expelled: () => void seen.expelled++
  })
  return { cluster, seen }
}

async function joined(data: MemoryData, node: string) {
  const one = follower(data, node)
  await one.cluster.join(member(node), rules)
  return one
}

test('a change that was read for another reason is acted on, once', async (t) => {
  const data = new MemoryData()
  const n1 = await joined(data, 'n1')
  await joined(data, 'n2')
  // A refused request reads the log and writes nothing.
  await n1.cluster.log.change(() => [])
  t.deepEqual(n1.seen.applied, [1, 2])
  await n1.cluster.look()
  t.deepEqual(n1.seen.applied, [1, 2])
})

test('a failure of the node to act on a change is logged once and retried', async (t) => {
  const data = new MemoryData()
  const n1 = await joined(data, 'n1')
  await joined(data, 'n2')
  n1.seen.failing = new Error('no room')
  for (let look = 0; look < 3; look++) await n1.cluster.look()
  t.is(n1.cluster.trouble, 'a change of the cluster cannot be applied: no room')
  t.is(n1.seen.log.lines.filter(({ text }) => text === 'a change of the cluster cannot be applied').length, 1)
  n1.seen.failing = null
  await n1.cluster.look()
  t.is(n1.cluster.trouble, null)
  t.deepEqual(n1.seen.applied, [1, 2])
})

test('a change before an unreadable record is acted on, and the record is reported', async (t) => {
  const data = new MemoryData()
  const n1 = await joined(data, 'n1')
  await joined(data, 'n2')
  const payload = Buffer.from([99])
  const record = encodeRecord({ kind: RecordKind.Data, index: 3, term: 0, writer: 1n, node: 'n9', payload })
  data.values.set(new Keys('test', 'meta').entry(3), record)
  for (let look = 0; look < 2; look++) await n1.cluster.look()
  t.deepEqual(n1.seen.applied, [1, 2])
  t.regex(n1.cluster.trouble!, /^the cluster log cannot be read: meta effect 99 is not known/)
})

test('a node that reads before it has joined waits for its own join, whatever the log says of its name', async (t) => {
  const data = new MemoryData()
  await joined(data, 'n1')
  const n2 = follower(data, 'n2')
  t.is(n2.cluster.trouble, 'the node has not joined the cluster yet')
  await n2.cluster.log.readOn()
  // From an earlier process at another address.
  await n2.cluster.log.change((meta) => join(meta, member('n2', 'before:9091'), rules))
  t.deepEqual([n2.seen.applied, n2.seen.expelled, n2.cluster.isMember], [[], 0, false])
  await n2.cluster.join(member('n2'), rules)
  t.deepEqual([n2.seen.applied, n2.seen.expelled, n2.cluster.trouble], [[3], 0, null])
})

test('a node that was removed, or whose name was taken, reports that forever and acts on nothing more', async (t) => {
  const data = new MemoryData()
  const n1 = await joined(data, 'n1')
  const n2 = await joined(data, 'n2')
  await n1.cluster.log.change((meta) => leave(meta, 'n2', rules))
  for (let look = 0; look < 3; look++) await n2.cluster.look()
  t.is(n2.cluster.trouble, 'the node n2 was removed from the cluster: this process no longer takes part in the cluster')
  t.deepEqual([n2.seen.applied, n2.seen.expelled, n2.cluster.isMember], [[2], 1, false])
  await follower(data, 'n1').cluster.join(member('n1', 'elsewhere:9091'), rules)
  await n1.cluster.look()
  t.is(
    n1.cluster.trouble,
    'another node has joined under the name n1: this process no longer takes part in the cluster'
  )
  t.is(n1.seen.expelled, 1)
})
