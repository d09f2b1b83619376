// Clusters that were founded with protocol 4 or 5. Their stores get the base protocol without an operator.
import type { ExecutionContext } from 'ava'
import { BASE_PROTOCOL } from '../../tc-core/link/protocol.ts'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { Cluster } from '../e2e/cluster.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { longTest } from '../support/long-test.ts'
import { connect } from '../support/processes.ts'
import { checkout, RELEASES } from './released.ts'

const NODES = ['n1', 'n2', 'n3'] as const
const FRAGMENTS = 3
const LONG_MS = 600_000

async function foundedBy(t: ExecutionContext, version: keyof typeof RELEASES): Promise<Cluster> {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const cluster = new Cluster(t, etcd.url, ['--fragments', `${FRAGMENTS}`])
  cluster.checkout = checkout(RELEASES[version])
  for (const name of NODES) await cluster.node(name)
  await cluster.settled(FRAGMENTS)
  return cluster
}

const protocolOf = async (cluster: Cluster): Promise<number> =>
  JSON.parse(await cluster.command('cluster', '--json')).protocol

async function clientAt(t: ExecutionContext, { port }: { port: number }) {
  const client = await connect(t, { port, timeoutMs: LONG_MS })
  await client.registerTM()
  await client.registerRM('db')
  return client
}

for (const version of ['0.1.0', '0.2.0'] as const)
  longTest(`the store of a stopped cluster of ${version} opens with the base protocol`, async (t) => {
    const cluster = await foundedBy(t, version)
    const oldGateway = await cluster.gateway()
    const old = await clientAt(t, oldGateway)
    const { xid } = await old.begin('open', LONG_MS)
    t.is((await old.register(xid, 'db', BranchType.AT, 'account:1')).resultCode, 1)

    const links = NODES.map((name) => cluster.nodes.get(name)!.link)
    for (const { process } of [oldGateway, ...cluster.nodes.values()]) await process.kill('SIGTERM')
    cluster.checkout = undefined
    for (const [n, name] of NODES.entries()) await cluster.node(name, links[n])
    await cluster.settled(FRAGMENTS)
    t.is(await protocolOf(cluster), BASE_PROTOCOL)
    const client = await clientAt(t, await cluster.gateway())
    const other = await client.begin('other', LONG_MS)
    t.is((await client.register(other.xid, 'db', BranchType.AT, 'account:1')).resultCode, 0, 'the row is locked')
    t.is((await client.commit(xid)).globalStatus, GlobalStatus.Committed)
  })
