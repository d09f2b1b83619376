// Processes of one cluster that are configured differently. The wrong one is refused or reported, and the others go on.
import test from 'ava'
import { type Config, configure } from '../../../plugin/config/config.ts'
import { eventually } from '../../support/eventually.ts'
import { freePort } from '../../support/ports.ts'
import { slowTest } from '../../support/slow-test.ts'
import { controlled, gate } from '../../support/storage.ts'
import { TestCluster } from '../cluster/cluster.ts'

test('a gateway refuses an application id that no node could store, and keeps its links', async (t) => {
  const cluster = new TestCluster(t)
  await cluster.node('n1')
  await cluster.settled()
  const limits: Config = configure({ nodes: '127.0.0.1:1' }, 'gateway')
  const { client } = await cluster.gateway({}, { limits })
  const other = await client()
  const long = await client({ applicationId: 'a'.repeat(32_767) })
  t.like(await long.registerRM('db'), { identified: false })
  t.is((await other.begin()).resultCode, 1)
  t.false(cluster.log.lines.some(({ text }) => text.includes('the link to a node is down')))
})

test('a node that advertises the address of another node is not taken for alive', async (t) => {
  const cluster = new TestCluster(t)
  const first = await cluster.node('n1')
  await cluster.settled()
  const { link } = first.health.members[0]!
  await cluster.node('n2', { advertise: link })
  const reported = () =>
    cluster.log.lines.some(
      ({ level, fields }) => level === 'error' && fields!.peer === 'n2' && fields!.reason === 'node n1 listens there'
    )
  await eventually(reported, 'the reason in the log')
  t.false(first.health.members.find(({ name }) => name === 'n2')!.up)
  t.deepEqual(new Set(cluster.leaders), new Set(['n1']))
})

slowTest('a gateway names a node that has another store, and therefore is another cluster', async (t) => {
  const [a, b] = [new TestCluster(t), new TestCluster(t)]
  await a.node('n0')
  const nodes = []
  for (const [cluster, name] of [
    [a, 'n1'],
    [b, 'n2']
  ] as const) {
    const node = await cluster.node(name)
    await cluster.settled()
    nodes.push(node.health.members.at(-1)!.link)
  }
  const { links } = await a.gateway({ nodes })
  const reported = () =>
    a.log.lines.find(({ text }) => text === 'a node has another store, and so belongs to another cluster')
  await eventually(() => reported() !== undefined, 'the reason in the log')
  t.deepEqual(links.state.map(({ node }) => node).sort(), ['n0', 'n1'])
})

test('a gateway keeps its link to a node that has not joined yet, and one to a node that leaves is closed without a warning', async (t) => {
  const cluster = new TestCluster(t)
  const first = await cluster.node('n1')
  await cluster.settled()
  const port = await freePort()
  const store = gate()
  store.close()
  const storage = controlled(cluster.data, { before: () => store.pass() })
  const joining = cluster.node('n2', { port, storage })
  const { links } = await cluster.gateway({ nodes: [first.health.members[0]!.link, `127.0.0.1:${port}`] })
  const isUp = () => links.state.some(({ node, up }) => node === 'n2' && up)
  await eventually(() => isUp() && store.waiting > 0, 'the link to the node that waits for its store')
  store.open()
  await joining
  await eventually(() => links.view.members.length === 2, 'the gateway knowing the new member')
  t.true(isUp())
  const emptied = async () => {
    const answer = await first.membership.drain('n2')
    return 'replicas' in answer && answer.replicas === 0
  }
  await eventually(emptied, 'n2 being empty')
  t.like(await first.membership.leave('n2'), { node: 'n2', role: 'gone' })
  await eventually(() => links.state.length === 1, 'the link being closed')
  t.false(cluster.log.lines.some(({ text }) => text.includes('another store')))
})

slowTest(
  'a member that was started with another store by mistake is linked again when it has the right one',
  async (t) => {
    const [right, wrong] = [new TestCluster(t), new TestCluster(t)]
    const port = await freePort()
    await right.node('n1')
    await right.node('n2', { port })
    await right.settled()
    const { links } = await right.gateway()
    const leads = () => links.state.find(({ node, up }) => node === 'n2' && up)?.leads.length ?? 0
    await right.stop('n2')
    await wrong.node('n2', { port })
    const reported = () => right.log.lines.some(({ text }) => text.includes('another store'))
    await eventually(reported, 'the reason in the log')
    await wrong.stop('n2')
    await right.node('n2', { port })
    await right.settled()
    await t.notThrowsAsync(eventually(() => leads() === 4, 'the gateway using the node for its four fragments'))
  }
)
