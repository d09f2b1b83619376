// Protocols of a cluster: new formats are used only after an operator has confirmed that every process supports them, and a process that is too old
// is told so. The tests pretend that there is a newer protocol.

import test from 'ava'
import { Links } from '../../../../gateway/nodes/links.ts'
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { ClusterLog } from '../../../../tc-core/cluster/metadata/cluster-log.ts'
import { ProtocolConfirmed } from '../../../../tc-core/cluster/metadata/cluster-state.ts'
import { BASE_PROTOCOL, NEWEST_PROTOCOL, Protocol } from '../../../../tc-core/link/protocol.ts'
import { StorageError } from '../../../../tc-core/storage/common/port.ts'
import { openMemory } from '../../../../tc-core/storage/memory.ts'
import { eventually } from '../../../support/eventually.ts'
import { freePort } from '../../../support/ports.ts'
import { storeWith } from '../../../support/profile.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { controlled, gate } from '../../../support/storage.ts'
import { TestCluster } from '../cluster.ts'

const NEXT = NEWEST_PROTOCOL + 1
const RULES = { fragments: 2, lockParts: 1, replicas: 3 }

slowTest(
  'a cluster is upgraded process by process, and uses the new protocol when an operator confirms it',
  async (t) => {
    const cluster = new TestCluster(t, RULES)
    for (const name of ['n1', 'n2', 'n3']) await cluster.node(name, { newestProtocol: NEWEST_PROTOCOL })
    await cluster.led()
    const { links } = await cluster.gateway({ newestProtocol: NEWEST_PROTOCOL })
    for (const name of ['n1', 'n2']) {
      await cluster.stop(name)
      await cluster.node(name, { newestProtocol: NEXT })
      await cluster.led()
    }
    const n1 = cluster.nodes.get('n1')!
    const obstacles = async () => {
      const answer = await n1.confirmUpgrade()
      return 'refused' in answer ? answer.reason.replace(`the cluster cannot use protocol ${NEXT} yet: `, '') : null
    }
    const old = `supports only protocol ${NEWEST_PROTOCOL}: upgrade it`
    await eventually(
      async () => (await obstacles()) === `node n3 ${old}; gateway g1 ${old}`,
      'old processes being named'
    )

    await cluster.stop('n3')
    const missing = `node n3 cannot be reached: start it, or remove it with leave; gateway g1 ${old}`
    await eventually(async () => (await obstacles()) === missing, 'the missing node being named')
    await cluster.node('n3', { newestProtocol: NEXT })
    links.close()
    await eventually(() => n1.health.gateways.length === 0)
    const upgraded = await cluster.gateway({ newestProtocol: NEXT, name: 'g2' })
    t.deepEqual(n1.health.protocol, { inUse: NEWEST_PROTOCOL, newest: NEXT })

    await eventually(async () => (await obstacles()) === null, 'the upgrade being confirmed')
    t.deepEqual(await n1.confirmUpgrade(), { protocol: NEXT, changed: false })
    const all = [...cluster.nodes.values()]
    await eventually(() => all.every(({ health }) => health.protocol.inUse === NEXT), 'all nodes using it')
    await eventually(() => upgraded.links.identity.protocol.inUse === NEXT, 'the gateway using it')
    const client = await upgraded.client()
    t.is((await client.begin()).resultCode, 1)
  }
)

test('a process that is too old for its cluster is told so, and changes nothing', async (t) => {
  const cluster = new TestCluster(t, RULES)
  const n1 = await cluster.node('n1', { newestProtocol: NEXT })
  await cluster.led()
  t.is(n1.health.protocol.inUse, NEXT, 'a new cluster uses the newest protocol')

  const supported = `supports only ${NEWEST_PROTOCOL}`
  const tooOld = new RegExp(
    `the cluster uses protocol ${NEXT}, and this version of fastify-seata ${supported}: install a newer one`
  )
  await t.throwsAsync(cluster.node('n2', { newestProtocol: NEWEST_PROTOCOL }), { message: tooOld })
  t.deepEqual(
    n1.health.members.map(({ name }) => name),
    ['n1']
  )
  const node = n1.health.members[0]!.link
  const links = new Links({
    ...{ nodes: [node], cluster: 'test', name: 'g1' },
    logger: cluster.log,
    runtime: cluster.clock,
    newestProtocol: NEWEST_PROTOCOL
  })
  t.teardown(() => links.close())
  links.start()
  await eventually(() => links.troubles().some((trouble) => tooOld.test(trouble)), 'the gateway saying why')
})

test('a gateway that is too old loses its link when the node learns which protocol the cluster uses', async (t) => {
  const cluster = new TestCluster(t, RULES)
  const port = await freePort()
  const first = await cluster.node('n1', { newestProtocol: NEXT, port })
  const { link } = first.health.members[0]!
  cluster.kill('n1')
  const links = new Links({
    ...{ nodes: [link], cluster: 'test', name: 'g1', logger: cluster.log, runtime: cluster.clock },
    newestProtocol: NEWEST_PROTOCOL
  })
  t.teardown(() => links.close())
  links.start()
  // The node accepts links before it has read the log of the cluster.
  const store = gate()
  store.close()
  const storage = controlled(cluster.data, { before: store.pass })
  const started = cluster.node('n1', { newestProtocol: NEXT, port, storage })
  await eventually(() => links.state[0]!.up, 'the link being up')
  store.open()
  const node = await started
  await eventually(() => node.health.gateways.length === 0, 'the link being closed')
  await eventually(
    () => links.troubles().some((trouble) => /install a newer one/.test(trouble)),
    'the gateway saying why'
  )
  const reason = `it supports only protocol ${NEWEST_PROTOCOL}, and the cluster uses ${NEXT}: upgrade it`
  await eventually(() => cluster.log.lines.some(({ fields }) => fields?.reason === reason), 'the node saying why')
  t.pass()
})

test('a node does not join a member without the base protocol, and raises the store once that has stopped', async (t) => {
  const cluster = new TestCluster(t, RULES)
  const old = await cluster.node('n1', { newestProtocol: BASE_PROTOCOL - 1 })
  const message =
    /while node n1 runs, because it supports only protocol 5, .*: stop all .* first, or upgrade to each major version in turn/
  await t.throwsAsync(cluster.clock.hurry(cluster.node('n2')), { message })
  cluster.kill('n2')
  t.like(old.health, { protocol: { inUse: BASE_PROTOCOL - 1 }, members: { length: 1 } })
  await cluster.stop('n1')
  const node = await cluster.node('n2', { newestProtocol: NEXT })
  t.is(node.health.protocol.inUse, BASE_PROTOCOL)
})

test('an old process is named once, and also when it is the one that was asked', async (t) => {
  const cluster = new TestCluster(t, RULES)
  const n1 = await cluster.node('n1', { newestProtocol: NEWEST_PROTOCOL })
  const n2 = await cluster.node('n2', { newestProtocol: NEXT })
  await cluster.led()
  for (let n = 0; n < 2; n++) await cluster.gateway({ newestProtocol: NEWEST_PROTOCOL, name: 'g1' })
  await cluster.gateway({ newestProtocol: NEXT, name: 'g2' })
  await eventually(() => [n1, n2].every(({ health }) => health.gateways.length === 3), 'the gateways having all links')
  const old = `supports only protocol ${NEWEST_PROTOCOL}: upgrade it`
  const reason = `the cluster cannot use protocol ${NEXT} yet: node n1 ${old}; gateway g1 ${old}`
  for (const node of [n1, n2]) {
    // The link between the nodes may come up after those of the gateways.
    await eventually(async () => JSON.stringify(await node.confirmUpgrade()).includes(reason))
    t.deepEqual(await node.confirmUpgrade(), { refused: 'not now', reason })
  }
})

test('an upgrade is not confirmed after the command has given up on a store that fails', async (t) => {
  const cluster = new TestCluster(t, RULES)
  await cluster.node('n1', { newestProtocol: NEWEST_PROTOCOL })
  await cluster.stop('n1')
  let fails = false
  const before = (kind: string, key: string) => {
    if (fails && kind === 'setIfAbsent' && key.includes('meta')) throw new StorageError('it is full')
  }
  const node = await cluster.node('n1', { newestProtocol: NEXT, storage: controlled(cluster.data, { before }) })
  fails = true
  const answer = await cluster.clock.hurry(node.confirmUpgrade())
  t.regex('refused' in answer ? answer.reason : '', /the store does not answer, .*: repeat the command/)
  fails = false
  await cluster.clock.sleep(300)
  t.is(node.health.protocol.inUse, NEWEST_PROTOCOL)
  t.deepEqual(await node.confirmUpgrade(), { protocol: NEXT, changed: true })
})

test('a node that went back to the earlier version during the confirmation takes no more part', async (t) => {
  const cluster = new TestCluster(t, RULES)
  const node = await cluster.node('n1', { newestProtocol: NEWEST_PROTOCOL })
  const log = new ClusterLog({
    storage: storeWith(),
    ...{ lane: openMemory(cluster.data).lane('meta'), cluster: 'test', node: 'n2', writer: 1n },
    protocol: new Protocol(NEXT),
    now: systemRuntime.steady,
    sleep: systemRuntime.sleep,
    onTrouble: () => {},
    abandoned: () => false
  })
  await log.change(({ protocol }) => (protocol < NEXT ? [{ type: ProtocolConfirmed.code, protocol: NEXT }] : []))
  await eventually(() => /install a newer one here: this process no longer takes part/.test(node.health.trouble ?? ''))
  t.deepEqual(cluster.leadersOf(0), [])
})
