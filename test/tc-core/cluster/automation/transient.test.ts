// Repair for nodes whose names last only as long as their processes, and for fragments without a living replica.
import test from 'ava'
import { Repair } from '../../../../tc-core/cluster/automation/repair.ts'
import { ClusterState } from '../../../../tc-core/cluster/metadata/cluster-state.ts'
import { join } from '../../../../tc-core/cluster/metadata/placement.ts'
import { controlled } from '../../../support/storage.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

const rules = { fragments: 1, lockParts: 1, replicas: 2 }

function clusterOf(...names: string[]) {
  const state = new ClusterState()
  for (const name of names)
    for (const effect of join(state, { name, link: `${name}:1`, http: '' }, rules)) state.apply(effect)
  const nodes = names.map((me) => {
    const rule = new Repair()
    return (ms = 0, ...gone: string[]) => {
      rule.observe(
        { me, now: 0, silent: new Map(), loads: new Map(), lost: new Map(gone.map((name) => [name, ms])) },
        state
      )
      const proposal = rule.propose(state, rules)
      for (const effect of proposal?.effects ?? []) state.apply(effect)
      return proposal?.event.event
    }
  })
  return { state, firstSees: nodes[0]!, lastSees: nodes.at(-1)! }
}

for (const [prefix, ms] of [
  ['peer:', 600],
  ['node-', 5_000]
] as const)
  test(`a fragment moves when all its nodes, named ${prefix}…, are gone for ${ms} ms`, (t) => {
    const [a, b] = [`${prefix}a`, `${prefix}b`]
    const { state, lastSees } = clusterOf(a, b, 'c')
    t.deepEqual([lastSees(ms, a), lastSees(ms - 1, a, b), lastSees(ms, a, b)], [undefined, undefined, 'replace'])
    t.deepEqual(state.candidatesOf(0), ['c'])
  })

test('a peer that is gone is removed, and joins again if it was only paused', (t) => {
  const { state, firstSees, lastSees } = clusterOf('peer:a', 'b')
  t.deepEqual(
    [firstSees(10_000, 'b'), lastSees(9_999, 'peer:a'), lastSees(10_000, 'peer:a')],
    [undefined, undefined, 'leave']
  )
  t.deepEqual([...state.members.keys()], ['b'])
  t.is(firstSees(), 'return')
  t.deepEqual(state.candidatesOf(0), ['b', 'peer:a'])
})

const peerIn = (cluster: VirtualCluster, number: number) => cluster.node(number, { name: `peer:${number}` })

for (const replaceAfter of [60, 0])
  test(`with replaceAfter=${replaceAfter}, a peer continues after killed ones, and removes those that another has replaced`, async (t) => {
    const cluster = new VirtualCluster({ fragments: 1, replicas: 1, settings: { replaceAfter } })
    for (const number of [1, 2]) {
      const peer = await peerIn(cluster, number)
      await cluster.advance(4_000)
      t.is(peer.leads(), 1)
      peer.kill()
    }
    const last = await peerIn(cluster, 3)
    const other = await peerIn(cluster, 4)
    await cluster.advance(15_000)
    t.deepEqual([[...last.log.state.members.keys()], last.leads() + other.leads()], [['peer:3', 'peer:4'], 1])
  })

test('a killed peer stays lost after its node is removed, until another one arrives', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const [first, second] = [await peerIn(cluster, 1), await peerIn(cluster, 2)]
  for (const name of ['2', 'separate']) {
    const { links, machine } = await cluster.gatewayTo([1], { name })
    links.announce(`${name}:1`, `${name}:2`, `${name}:2`)
    await cluster.advance(100)
    first.machine.timer(1_000, () => machine.kill())
  }
  second.kill()
  const lostAfter = (ms: number) => cluster.advance(ms).then(() => first.gatewaysSeen.lost.map(({ name }) => name))
  t.deepEqual(
    [await lostAfter(5_000), await lostAfter(10_000)],
    [
      ['2', 'separate'],
      ['2', 'separate']
    ]
  )
  t.is(first.health.members.length, 1)
  await peerIn(cluster, 3)
  await cluster.gatewayTo([1], { name: '3' })
  t.deepEqual(await lostAfter(1_000), ['separate'])
})

test('peers that come and go without transactions do not let the log of a fragment grow', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  for (let n = 1; n <= 21; n++) {
    const peer = await cluster.node(n, { name: `peer:${n}`, snapshots: {} })
    await cluster.advance(n < 20 ? 100 : 2_500)
    await cluster.settle(peer.stop(100))
  }
  t.is([...cluster.data.values.keys()].filter((key) => key.includes(':s:')).length, 1)
})

const heartbeatsIn = ({ data }: VirtualCluster) => [...data.values.keys()].filter((key) => key.includes(':live}'))

test('a peer that loses a link just after it has left writes no further heartbeat', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const [other, leaving] = [await peerIn(cluster, 1), await peerIn(cluster, 2)]
  await cluster.advance(6_000)
  const stopping = leaving.stop(100)
  while (heartbeatsIn(cluster).length > 1) await cluster.advance(1)
  other.abort()
  await cluster.settle(stopping)
  t.deepEqual(heartbeatsIn(cluster), ['{test:live}:peer:1'])
})

test('the last peer deletes its heartbeat even if the store is too slow to confirm that it has left', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  let isSlow = false
  const storage = controlled(cluster.data, {
    before: (kind, key) =>
      isSlow && kind === 'setIfAbsent' && key.includes(':meta}') ? new Promise(() => {}) : undefined
  })
  const peer = await cluster.node(1, { name: 'peer:1', storage })
  isSlow = true
  await cluster.settle(peer.stop(100))
  t.deepEqual(heartbeatsIn(cluster), [])
})
