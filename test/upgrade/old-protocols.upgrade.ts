// Clusters that were founded with protocol 4 or 5. Their stores get the base protocol without an operator, but only
// once no process runs that lacks it.
import type { ExecutionContext } from 'ava'
import { BASE_PROTOCOL } from '../../tc-core/link/protocol.ts'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { Cluster } from '../e2e/cluster.ts'
import { Judge } from '../e2e/judge.ts'
import { Load } from '../e2e/load.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { connect } from '../support/processes.ts'
import { checkout, RELEASES } from './released.ts'

const NODES = ['n1', 'n2', 'n3'] as const
const FRAGMENTS = 3
const CALLERS = 16
/** Transactions with each mixture of versions. */
const TRANSACTIONS = 100
const LONG_MS = 600_000

async function foundedBy(t: ExecutionContext, version: keyof typeof RELEASES): Promise<Cluster> {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const cluster = new Cluster(t, etcd.url, ['--fragments', `${FRAGMENTS}`, '--snapshot-records', `${TRANSACTIONS}`])
  cluster.checkout = checkout(RELEASES[version])
  for (const name of NODES) await cluster.node(name)
  await cluster.settled(FRAGMENTS)
  return cluster
}

async function replace(cluster: Cluster, name: string): Promise<void> {
  const node = cluster.nodes.get(name)!
  await node.process.kill('SIGTERM')
  await cluster.node(name, node.link)
  await cluster.settled(FRAGMENTS)
}

const protocolOf = async (cluster: Cluster): Promise<number> =>
  JSON.parse(await cluster.command('cluster', '--json')).protocol

async function clientAt(t: ExecutionContext, { port }: { port: number }) {
  const client = await connect(t, { port, timeoutMs: LONG_MS })
  await client.registerTM()
  await client.registerRM('db')
  return client
}

longTest('a cluster that 0.1.0 founded and 1.0.0 runs is upgraded process by process under load', async (t) => {
  const cluster = await foundedBy(t, '0.1.0')
  cluster.checkout = checkout(RELEASES['1.0.0'])
  for (const name of NODES) await replace(cluster, name)
  let gateway = await cluster.gateway()
  const judge = new Judge()
  const load = new Load(() => gateway.port, judge, 22)
  t.teardown(() => load.kill())
  const running = load.run(CALLERS)
  await load.more(TRANSACTIONS)
  t.is(await protocolOf(cluster), 4)

  cluster.checkout = undefined
  for (const name of NODES) {
    await replace(cluster, name)
    await load.more(TRANSACTIONS)
    t.is(await protocolOf(cluster), BASE_PROTOCOL, name)
  }
  t.is(load.lost, 0, load.lastError)
  const before = gateway
  gateway = await cluster.gateway()
  await before.process.kill('SIGTERM')
  await load.more(TRANSACTIONS)
  load.stop()
  await running
  await cluster.empty()
  t.deepEqual(judge.verdict(), [])
  await load.close()
})

for (const [version, protocol] of [
  ['0.1.0', 4],
  ['0.2.0', 5]
] as const)
  longTest(`a node refuses to join running nodes of ${version}, and opens their store once they stop`, async (t) => {
    const way = new RegExp(`supports only protocol ${protocol}, .*: stop all .* first, or upgrade to 1\\.0\\.0`)
    const cluster = await foundedBy(t, version)
    const oldGateway = await cluster.gateway()
    const old = await clientAt(t, oldGateway)
    const { xid } = await old.begin('open', LONG_MS)
    t.is((await old.register(xid, 'db', BranchType.AT, 'account:1')).resultCode, 1)

    const links = NODES.map((name) => cluster.nodes.get(name)!.link)
    await cluster.nodes.get('n1')!.process.kill('SIGTERM')
    cluster.checkout = undefined
    await t.throwsAsync(cluster.node('n1', links[0]), { message: way })
    const later = await old.begin('later', LONG_MS)
    t.is((await old.commit(later.xid)).globalStatus, GlobalStatus.Committed, 'the old nodes serve on')

    for (const name of NODES.slice(1)) await cluster.nodes.get(name)!.process.kill('SIGTERM')
    for (const [n, name] of NODES.entries()) await cluster.node(name, links[n])
    await cluster.settled(FRAGMENTS)
    t.is(await protocolOf(cluster), BASE_PROTOCOL)
    // The old gateway was forgotten, and still dials the nodes.
    const { process: n1 } = cluster.nodes.get('n1')!
    await eventually(() => way.test(n1.stdout + n1.stderr), 'the node saying why it refuses the gateway')
    const client = await clientAt(t, await cluster.gateway())
    const other = await client.begin('other', LONG_MS)
    t.is((await client.register(other.xid, 'db', BranchType.AT, 'account:1')).resultCode, 0, 'the row is locked')
    t.is((await client.commit(xid)).globalStatus, GlobalStatus.Committed)
  })
