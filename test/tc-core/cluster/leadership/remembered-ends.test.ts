// Nodes remember the last record that they have known, whatever they read later: it may be the only evidence that the store has lost it.
import test from 'ava'
import { DialledLink } from '../../../../tc-core/link/link-dial.ts'
import * as f from '../../../../tc-core/link/link-frames.ts'
import { Protocol } from '../../../../tc-core/link/protocol.ts'
import { Keys } from '../../../../tc-core/replication/keys.ts'
import { furthest, NO_RECORDS } from '../../../../tc-core/replication/log-end.ts'
import { encodeRecord, RecordKind } from '../../../../tc-core/replication/record.ts'
import { encodeManifest } from '../../../../tc-core/replication/snapshots.ts'
import { controlled, gate } from '../../../support/storage.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

const LOST = /the store has lost data that it had confirmed/
const keys = new Keys('test', 0)
const snapshots = { records: 1_000 }
const end = (index: number, term: number) => ({ index, term })

test('a known end gives way to a later one of the same log', (t) => {
  t.deepEqual(furthest(NO_RECORDS, end(5, 1)), end(5, 1))
  t.deepEqual(furthest(end(5, 1), end(6, 1)), end(6, 1))
  t.deepEqual(furthest(end(5, 1), end(6, 2)), end(6, 2))
})

test('a known end is not forgotten for a shorter log, or for a lower term', (t) => {
  for (const next of [NO_RECORDS, end(4, 2), end(5, 1), end(6, 1)]) t.deepEqual(furthest(end(5, 2), next), end(5, 2))
})

test('a known end is not forgotten for a higher term that lacks it', (t) => {
  for (const next of [end(0, 3), end(4, 3), end(5, 3)]) t.deepEqual(furthest(end(5, 2), next), end(5, 2))
})

test('a node that has read a shorter log with a higher term still keeps a new node from leading it', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const [reads, writes] = [gate(), gate()]
  const before = (call: string, key: string) =>
    key.startsWith('{test:0}:') ? (call === 'setIfAbsent' ? writes : reads).pass() : undefined
  const preferred = await cluster.node(1, { snapshots })
  const old = await cluster.node(2, { snapshots, storage: controlled(cluster.data, { before }) })
  const { client } = await cluster.gatewayTo([1, 2])
  await cluster.advance(2_000)
  preferred.kill()
  await cluster.until(() => old.leads() === 1, 'the failover')
  const restore = cluster.backUp()
  const { index, term } = old.health.fragments[0]!
  for (let n = 0; n < 3; n++) await client.begin()

  // The transfer back to the preferred node gets no answer from the store, so the leader begins to read the log again.
  const returned = await cluster.node(1, { snapshots })
  writes.close()
  await cluster.until(() => writes.waiting > 0, 'the transfer')
  reads.close()
  await cluster.until(() => old.leads() === 0, 'the end of the transfer')
  returned.kill()
  restore()
  const late = { kind: RecordKind.Lead, index: index + 1, term: term + 1, writer: 7n, node: 'rival' }
  cluster.data.values.set(keys.entry(late.index), encodeRecord({ ...late, payload: Buffer.alloc(0) }))
  reads.open()
  await cluster.until(() => LOST.test(old.health.trouble ?? ''), 'the loss')
  t.true(old.health.trouble!.includes(`ends at record ${late.index} of term ${late.term}, and this node had record `))

  // As if its note had not reached the store yet.
  cluster.data.values.delete('{test:meta}:halt')
  const fresh = await cluster.node(1, { snapshots })
  await cluster.advance(4_000)
  t.is(fresh.leads(), 0)
  t.regex(fresh.health.fragments[0]!.trouble ?? '', LOST)
})

test('a follower remembers its records when the snapshot that should replace them cannot be loaded', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const nodes = [await cluster.node(1, { snapshots }), await cluster.node(2, { snapshots })]
  const { client } = await cluster.gatewayTo([1, 2])
  await cluster.advance(2_000)
  const restore = cluster.backUp()
  const xid = await client.begin()
  await cluster.advance(200)
  const [follower, leader] = nodes.sort((a, b) => a.leads() - b.leads())
  const { index, term } = leader!.health.fragments[0]!
  leader!.kill()
  // The follower finds a manifest, and the store goes back before the chunks are read.
  cluster.data.values.set(keys.manifest(1), encodeManifest({ k: 1, index: index + 1, term, chunks: 1, checksum: 0 }))
  await cluster.until(() => follower!.health.fragments[0]!.role === 'stopped', 'the missing chunks')
  restore()
  await cluster.advance(3_000)
  t.like(await client.commit(xid), { resultCode: 0 })
  t.regex(follower!.health.trouble ?? '', LOST)
})

/** Node 1 is killed, and the store loses a transaction that node 2 has. */
async function afterLoss() {
  const cluster = new VirtualCluster({ fragments: 1, replicas: 3 })
  const preferred = await cluster.node(1, { snapshots })
  const old = await cluster.node(2, { snapshots })
  const { client } = await cluster.gatewayTo([1, 2])
  await cluster.advance(2_000)
  const restore = cluster.backUp()
  await client.begin()
  await cluster.advance(200)
  preferred.kill()
  restore()
  await cluster.until(() => LOST.test(old.health.trouble ?? ''), 'the loss')
  // As if its note had not reached the store yet.
  cluster.data.values.delete('{test:meta}:halt')
  return { cluster, old }
}

for (const [who, number, name] of [
  ['a restarted node', 1, 'n1'],
  ['a node with a new address', 3, 'n1'],
  ['a node with a new name', 3, 'n3']
] as const)
  test(`${who} leads a shortened log only when the node that has more has ended`, async (t) => {
    const { cluster, old } = await afterLoss()
    const fresh = await cluster.node(number, { snapshots, name })
    await cluster.advance(4_000)
    t.is(fresh.leads(), 0)
    t.regex(fresh.health.fragments[0]!.trouble ?? '', LOST)
    old.kill()
    await cluster.until(() => fresh.leads() === 1, 'the lead')
  })

test('a node says which records it has before it says what it leads', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  await cluster.node(1)
  const types: number[] = []
  const identity = {
    role: f.LinkRole.Gateway,
    cluster: 'test',
    name: 'g',
    writer: 1n,
    key: 'right',
    protocol: new Protocol()
  }
  const ignore = () => {}
  const handler = { up: ignore, down: ignore, refused: ignore, foreign: ignore }
  // Gateways get the same introduction as nodes.
  const link = new DialledLink('10.0.0.1:9091', identity, cluster.machine('10.0.2.1'), {
    ...handler,
    frame: ({ type }) => void types.push(type)
  })
  await cluster.until(() => types.includes(f.Leads.code), 'the introduction')
  link.close()
  t.deepEqual(types.slice(0, 3), [f.View.code, f.Follows.code, f.Leads.code])
})
