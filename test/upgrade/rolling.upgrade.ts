// A cluster of a released version is upgraded process by process under load, and taken back again: nobody notices.

import test from 'ava'
import { Cluster } from '../e2e/cluster.ts'
import { Judge } from '../e2e/judge.ts'
import { Load } from '../e2e/load.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { IS_LONG, runs } from '../support/runs.ts'
import { checkout, TESTED } from './released.ts'

const CALLERS = 16
/** Transactions with each mixture of versions. */
const TRANSACTIONS = runs(100, 300)
const NODES = ['n1', 'n2', 'n3'] as const

for (const commit of TESTED) {
  test(`a cluster of ${commit} is upgraded process by process under load${IS_LONG ? ', and back' : ''}, judged from outside`, async (t) => {
    const etcd = await EtcdServers.start(1)
    t.teardown(() => etcd.stop())
    // Small snapshots: each version has to read what the other one saved. With a key, each also has to prove to the other that it knows it.
    const cluster = new Cluster(t, etcd.url, ['--snapshot-records', `${TRANSACTIONS}`], {
      SEATA_CLUSTER_KEY: 'only we know'
    })
    const released = checkout(commit)
    cluster.checkout = released
    for (const name of NODES) await cluster.node(name)
    let gateway = await cluster.gateway()
    await cluster.settled()
    const judge = new Judge()
    const load = new Load(() => gateway.port, judge, 22)
    t.teardown(() => load.kill())
    const running = load.run(CALLERS)
    const more = (when: string) => load.more(TRANSACTIONS, when)
    await more(`with ${commit} alone`)
    // A connection that is always busy loses a few answers with its gateway: its client asks again at the next one.
    let lostWithGateways = 0
    for (const version of [undefined, released].slice(0, runs(1, 2))) {
      cluster.checkout = version
      const words = version ? `back to ${commit}` : 'to this version'
      for (const name of NODES) {
        const node = cluster.nodes.get(name)!
        await node.process.kill('SIGTERM')
        await cluster.node(name, node.link)
        await cluster.settled()
        await more(`after ${name} went ${words}`)
      }
      t.is(load.lost, lostWithGateways, `requests without an answer while nodes went ${words}: ${load.lastError}`)
      const before = gateway
      gateway = await cluster.gateway()
      await before.process.kill('SIGTERM')
      await more(`after the gateway went ${words}`)
      lostWithGateways = load.lost
    }
    load.stop()
    await running
    await cluster.empty()
    t.deepEqual(judge.verdict(), [])
    t.log(
      `${judge.transactions.size} transactions, ${judge.conflicts} conflicts, ${load.lost} answers lost with gateways`
    )
    await load.close()
  })
}

longTest('a cluster of 0.2.0 is upgraded under load, and spreads its hot table when that is confirmed', async (t) => {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const cluster = new Cluster(t, etcd.url, ['--fragments', '2'])
  cluster.checkout = checkout('73d68de')
  for (const name of NODES) await cluster.node(name)
  let gateway = await cluster.gateway()
  await cluster.settled(2)
  await cluster.command('cluster', 'set', 'sampleInterval=300', 'maxFragments=2')
  const judge = new Judge()
  const load = Object.assign(new Load(() => gateway.port, judge, 23), { tables: 1, locking: 1, rows: 20_000 })
  t.teardown(() => load.kill())
  const running = load.run(4 * CALLERS)
  cluster.checkout = undefined
  for (const name of NODES) {
    await load.more(TRANSACTIONS)
    const node = cluster.nodes.get(name)!
    await node.process.kill('SIGTERM')
    await cluster.node(name, node.link)
    await cluster.settled(2)
  }
  const before = gateway
  gateway = await cluster.gateway()
  await before.process.kill('SIGTERM')
  // Spreading pays from four nodes on.
  await cluster.node('n4')
  // Any load counts as busy, however fast this machine is.
  await cluster.command('cluster', 'set', 'spreadAbove=1', 'maxFragments=64')
  await load.more(10 * TRANSACTIONS)
  t.notRegex(await cluster.command('cluster', 'events'), /spread +t0|every node gets/)
  const { lost } = load
  t.regex(await cluster.command('confirm-upgrade'), /protocol 6/)
  await eventually(
    async () => /t0 is guarded by 4 fragments/.test(await cluster.command('cluster', 'events')),
    'the table being spread',
    300_000
  )
  await load.more(TRANSACTIONS)
  load.stop()
  await running
  await cluster.empty()
  t.log(await cluster.command('cluster', 'events'))
  t.deepEqual(judge.verdict(), [])
  t.is(load.lost, lost, load.lastError)
  await load.close()
})
