// Clusters of real processes on a real Raft behind the Redis protocol, with the judge: one group and several, their leaders killed, a whole store lost.

import { once } from 'node:events'
import { createConnection } from 'node:net'
import { text } from 'node:stream/consumers'
import type { ExecutionContext } from 'ava'
import { kvCheck } from '../../plugin/commands/kv-check.ts'
import type { ClusterStatus } from '../../tc-core/cluster/admin/cluster-status.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { Cluster } from '../e2e/cluster.ts'
import { conclude, startLoad } from '../e2e/judged.ts'
import { connect } from '../support/app.ts'
import { eventually } from '../support/eventually.ts'
import { freeze } from '../support/freeze.ts'
import { longTest } from '../support/long-test.ts'
import { IS_MEASURING } from '../support/measuring.ts'
import { buildRaftkv, command, RaftkvServers } from './raftkv-servers.ts'

const NODES = ['n1', 'n2', 'n3']
const CALLERS = 8
const TRANSACTIONS = 100
/** The fewest, from the first 8 on, that four stores and three nodes can share equally. */
const FRAGMENTS = 12

async function statusOf(cluster: Cluster): Promise<ClusterStatus> {
  return (await fetch(`http://127.0.0.1:${cluster.nodes.get('n1')!.httpPort}/cluster`)).json() as Promise<ClusterStatus>
}

/** The terms that the nodes know for the fragments of all stores except one. */
async function termsBeside(cluster: Cluster, store: number): Promise<string[]> {
  const { fragments: own } = (await statusOf(cluster)).stores[store]!
  const replicas = (await Promise.all([...cluster.nodes.values()].map((node) => node.fragments()))).flat()
  const others = replicas.filter(({ fragment }) => !own.includes(fragment))
  return [...new Set(others.map(({ fragment, term }) => `fragment ${fragment} in term ${term}`))]
}

/** Equal shares are not enough: two nodes may each lead a fragment of the other, and will swap them. */
async function preferredLeaders(cluster: Cluster): Promise<void> {
  const allLead = async () => (await statusOf(cluster)).fragments.every(({ leader, nodes }) => leader === nodes[0])
  await eventually(allLead, 'the return of every fragment to its preferred leader', 120_000)
}

async function killLeader(store: RaftkvServers, more: (count: number) => Promise<void>): Promise<void> {
  await more(TRANSACTIONS)
  await store.kill(await store.leader())
  await store.leader()
  await more(TRANSACTIONS)
  store.startAll()
}

longTest('a leader that was paused answers no read with an outdated value', async (t) => {
  const store = await RaftkvServers.start(t, buildRaftkv(t))
  const old = await store.leader()
  const [pid, node] = [store.pids[old]!, store.nodes[old]!]
  const socket = createConnection(Number(node.split(':')[1]), '127.0.0.1')
  t.teardown(() => socket.destroy())
  socket.write('SET key old\r\n')
  await once(socket, 'data')
  await freeze(pid)
  const others = store.nodes.filter((one) => one !== node)
  await eventually(() => Promise.any(others.map((one) => command(one, 'SET', 'key', 'new'))).then(Boolean, () => false))
  t.true(await kvCheck(store.url, () => {}, undefined, 50))
  socket.end('GET key\r\nSETNX other 1\r\nGET key\r\n')
  process.kill(pid, 'SIGCONT')
  t.regex(await text(socket), /^(-.*\r\n){3}$/)
  t.true(await kvCheck(store.url, () => {}, undefined, 50))
})

longTest('one group: nothing is lost while its leader is killed, and a second group is added under load', async (t) => {
  const program = buildRaftkv(t)
  const [first, second] = await Promise.all([RaftkvServers.start(t, program), RaftkvServers.start(t, program)])
  t.true(await kvCheck(second.url, () => {}, undefined, 50))
  const cluster = new Cluster(t, first.url, ['--fragments', '3'])
  for (const name of NODES) await cluster.node(name)
  const gateway = await cluster.gateway()
  await cluster.settled(3)
  const run = startLoad(t, gateway.port, CALLERS)
  for (let kills = 0; kills < 2; kills++) await killLeader(first, (count) => run.load.more(count))
  for (const { name, link, process } of [...cluster.nodes.values()]) {
    await process.kill('SIGTERM')
    await cluster.node(name, link, { args: ['--stores', second.url] })
  }
  const isUsed = async () => {
    const added = (await statusOf(cluster)).fragments.filter(({ store }) => store === 1)
    return added.length >= 3 && added.every(({ load }) => (load?.requests ?? 0) > 0)
  }
  await eventually(isUsed, 'requests in three fragments of the second store', 120_000)
  await killLeader(second, (count) => run.load.more(count))
  await conclude(t, cluster, run)
})

longTest('four groups: nothing is lost while leaders are killed, and a whole store is lost and returns', async (t) => {
  const program = buildRaftkv(t)
  const stores = await Promise.all([3, 3, 1, 1].map((size) => RaftkvServers.start(t, program, size)))
  const [first, ...further] = stores.map(({ url }) => url)
  const cluster = new Cluster(t, first, ['--fragments', '8'])
  // Each node has the further stores in another order.
  for (const [i, name] of NODES.entries())
    await cluster.node(name, undefined, {
      args: ['--stores', [...further.slice(i), ...further.slice(0, i)].join(' ')]
    })
  const gateway = await cluster.gateway()
  await cluster.settled(FRAGMENTS)
  const run = startLoad(t, gateway.port, CALLERS)
  for (const store of stores.slice(0, 2)) await killLeader(store, (count) => run.load.more(count))
  for (const lost of [1, 0]) {
    await preferredLeaders(cluster)
    const before = await termsBeside(cluster, lost)
    await stores[lost]!.killAll()
    const isDown = async () => (await statusOf(cluster)).stores[lost]!.trouble !== null
    await eventually(isDown, `the trouble of store ${lost}`)
    await run.load.more(TRANSACTIONS, `without store ${lost}`)
    await checkDegraded(t, cluster, gateway)
    await checkGauges(t, cluster, lost)
    const changed = (await termsBeside(cluster, lost)).filter((term) => !before.includes(term))
    t.log(`without store ${lost}, other fragments got new leaders: ${changed.join(', ') || 'none'}`)
    // A starved node loses its leads, too.
    if (IS_MEASURING) t.deepEqual(changed, [])
    stores[lost]!.startAll()
    await eventually(async () => !(await isDown()), `the return of store ${lost}`)
    await cluster.settled(FRAGMENTS)
    await run.load.more(TRANSACTIONS, `after the return of store ${lost}`)
  }
  await conclude(t, cluster, run)
})

/** All processes are ready, new TCC transactions commit, and rows of the lost store are refused with the reason. */
async function checkDegraded(t: ExecutionContext, cluster: Cluster, gateway: { port: number; httpPort: number }) {
  const client = await connect(t, { port: gateway.port, timeoutMs: 30_000 })
  await client.registerTM()
  await client.registerRM('probe')
  client.onBranch = () => BranchStatus.PhaseTwo_Committed
  await eventually(async () => {
    const { xid } = await client.begin()
    const everyTable = Array.from({ length: 64 }, (_, table) => `t${table}:1`).join(';')
    const { msg } = await client.register(xid, 'probe', BranchType.AT, everyTable)
    await client.commit(xid)
    return /guards them, and its store is down/.test(msg ?? '')
  }, 'the refusal of rows in the lost store')
  const took: number[] = []
  for (let i = 0; i < TRANSACTIONS; i++) {
    const since = performance.now()
    const { xid } = await client.begin()
    await client.register(xid, 'probe', BranchType.TCC)
    if ((await client.commit(xid)).globalStatus === GlobalStatus.Committed) took.push(performance.now() - since)
  }
  const quick = took.filter((ms) => ms < 1_000).length
  t.log(`${took.length} of ${TRANSACTIONS} TCC transactions committed, ${quick} within a second`)
  t.true((IS_MEASURING ? quick : took.length) >= 0.99 * TRANSACTIONS)
  for (const { httpPort } of [gateway, ...cluster.nodes.values()])
    t.is((await fetch(`http://127.0.0.1:${httpPort}/health`)).status, 200)
}

async function checkGauges(t: ExecutionContext, cluster: Cluster, lost: number): Promise<void> {
  for (const { httpPort } of cluster.nodes.values()) {
    const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()
    t.regex(metrics, new RegExp(`^seata_store_up\\{.*store="${lost}"\\} 0$`, 'm'))
    t.is(metrics.match(/^seata_store_up\{/gm)?.length, 4)
  }
}
