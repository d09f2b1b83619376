// A node does not call a transaction finished only because neither it nor the gateway has heard of its fragment.

import { setImmediate as turn } from 'node:timers/promises'
import test from 'ava'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { ClusterLog } from '../../../tc-core/cluster/metadata/cluster-log.ts'
import { FragmentAdded, Placed } from '../../../tc-core/cluster/metadata/cluster-state.ts'
import type { LinkRequest } from '../../../tc-core/link/contract.ts'
import { MAX_STRAY_BYTES, MAX_STRAYS, StrayRequests } from '../../../tc-core/node/stray-requests.ts'
import { openMemory } from '../../../tc-core/storage/memory.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { fragmentIn, fragmentOf, transactionId } from '../../../tc-core/wire/xid.ts'
import { bodyOf } from '../../gateway/fake-upstream.ts'
import { storeWith } from '../../support/profile.ts'
import { controlled } from '../../support/storage.ts'
import { TestCluster } from '../cluster/cluster.ts'

const xidIn = (fragment: number) => `127.0.0.1:8091:${transactionId(fragment, Date.now(), 1)}`

test('a commit reaches an added fragment that neither the gateway nor the node knew', async (t) => {
  const cluster = new TestCluster(t, { fragments: 1, lockParts: 1, replicas: 1 })
  let late: PromiseWithResolvers<void> | undefined
  const storage = controlled(cluster.data, { before: (_, key) => (key.includes(':meta}') ? late?.promise : undefined) })
  await cluster.node('n1', { storage })
  const { links, client } = await cluster.gateway()
  const c = await client()
  t.is((await c.commit(xidIn(900))).globalStatus, GlobalStatus.Finished, 'an XID of another server')

  late = Promise.withResolvers()
  const log = new ClusterLog({
    storage: storeWith(),
    ...{ lane: openMemory(cluster.data).lane('meta'), cluster: 'test', node: 'other', writer: 1n },
    ...{ now: systemRuntime.steady, sleep: systemRuntime.sleep, onTrouble() {}, abandoned: () => false }
  })
  await log.change(() => [
    { type: FragmentAdded.code, fragment: 1 },
    { type: Placed.code, fragment: 1, nodes: 'n1' }
  ])
  let askedLast = -1
  const request = links.request.bind(links)
  links.request = (one) => {
    askedLast = one.fragment
    request(one)
  }
  const committed = c.commit(xidIn(1))
  t.is((await c.begin()).resultCode, 1, 'later requests do not wait')
  late.resolve()
  t.is((await committed).resultCode, 1)
  t.is(askedLast, 1)
})

function setUp() {
  const readings: (() => void)[] = []
  const timers: (() => void)[] = []
  const counts = { served: 0, refused: 0 }
  const cluster = { total: 1 as number | null }
  const count = () => new Promise<void>((end) => readings.push(end)).then(() => cluster.total)
  const timer = (_ms: number, then: () => void) => {
    timers.push(then)
    return () => {}
  }
  const strays = new StrayRequests(count, { request: () => counts.served++ }, { timer })
  const send = (xid: string, size?: number) => {
    const bytes = Buffer.concat([bodyOf({ type: 7, xid, extraData: '' })], size)
    const request = { bytes, start: 0, end: bytes.length, fragment: 0, keep() {}, refuse: () => counts.refused++ }
    strays.request(request as unknown as LinkRequest)
  }
  return { readings, timers, counts, cluster, send }
}

test('other requests need no reading', (t) => {
  const { readings, counts, send } = setUp()
  for (const xid of [xidIn(0), '', 'no id']) send(xid)
  send(xidIn(1), 3)
  t.deepEqual([counts.served, readings.length], [4, 0])
})

for (const [limit, size] of [
  [MAX_STRAYS, 64],
  [16, MAX_STRAY_BYTES / 16]
] as const)
  test(`up to ${limit} requests of ${size} bytes share a reading that begins after they came`, async (t) => {
    const { readings, counts, send } = setUp()
    for (let i = 0; i < limit + 2; i++) send(xidIn(1), size)
    readings[0]!()
    await turn()
    t.deepEqual(counts, { served: 1, refused: 1 })
    readings[1]!()
    await turn()
    t.deepEqual([counts.served, readings.length], [limit + 1, 2])
  })

test('they are refused if the reading takes too long, or fails', async (t) => {
  const { readings, timers, counts, cluster, send } = setUp()
  send(xidIn(1))
  send(xidIn(1))
  timers[0]!()
  await turn()
  cluster.total = null
  for (const end of readings) end()
  await turn()
  t.deepEqual(counts, { served: 0, refused: 2 })
})

test('the bytes of an XID name the same fragment as its text', (t) => {
  const odd = ['', 'a:', '7', 'a:1x', 'ä:5', `a:${'9'.repeat(19)}`, `a:${'0'.repeat(20)}`]
  // Just below a fragment, where rounding decides.
  for (let fragment = 1n; fragment < 64n; fragment++)
    for (const below of [1n, 9n, 17n, 33n]) odd.push(`a:${(fragment << 53n) - below}`)
  for (const xid of [...odd, ...Array.from({ length: 1025 }, (_, fragment) => xidIn(fragment))]) {
    const bytes = Buffer.from(`1${xid}1`)
    t.is(fragmentIn(bytes, 1, bytes.length - 1), fragmentOf(xid), xid)
  }
})
