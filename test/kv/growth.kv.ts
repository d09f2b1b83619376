// Growth with real processes: a cluster on a real etcd adds fragments under load, loses the leader of one, and removes them when the load is gone.

import { Cluster } from '../e2e/cluster.ts'
import { Judge } from '../e2e/judge.ts'
import { Load } from '../e2e/load.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { EtcdServers } from './etcd.ts'

/** The callers have up to 16 live transactions: more than a quarter of what three fragments take. */
const SETTINGS = { maxTransactions: 20, growAbove: 20, maxFragments: 5, sampleInterval: 200, closeAfter: 1 }
const CALLERS = 16

longTest('a cluster grows under load, a leader is killed, and it shrinks again, while no request fails', async (t) => {
  const etcd = await EtcdServers.start()
  t.teardown(() => etcd.stop())
  const cluster = new Cluster(t, etcd.url, ['--fragments', '3', '--history-days', '0'])
  const [n1] = [await cluster.node('n1'), await cluster.node('n2'), await cluster.node('n3')]
  const answer = await fetch(`http://127.0.0.1:${n1.httpPort}/cluster/settings`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ settings: SETTINGS, by: 'the test' })
  })
  t.true(answer.ok, await answer.text())
  const gateway = await cluster.gateway()
  await cluster.settled(3)
  const load = new Load(gateway.port, new Judge(), 3)
  t.teardown(() => load.kill())
  const running = load.run(CALLERS)

  await eventually(async () => (await cluster.leaders()).has(3), 'a fourth fragment with a leader')
  const leader = (await cluster.leaders()).get(3)!
  const { process, link } = cluster.nodes.get(leader)!
  await process.kill('SIGKILL')
  const isLedAgain = async () => ![undefined, leader].includes((await cluster.leaders()).get(3))
  await eventually(isLedAgain, 'another leader of the new fragment')
  await cluster.node(leader, link)
  await load.more(500)

  load.stop()
  await running
  t.log(`${load.done} transactions`)
  t.is(load.lost, 0)
  await eventually(async () => (await cluster.leaders()).size === 3, 'the added fragments being removed', 120_000)
})
