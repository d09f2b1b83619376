// A cluster on a real etcd. Its nodes and the members of etcd are killed and paused under load.

import test, { type ExecutionContext } from 'ava'
import { DECISION_MS, OUTAGE_WAIT_MS } from '../../tc-core/link/failover-times.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { Cluster } from '../e2e/cluster.ts'
import { Judge } from '../e2e/judge.ts'
import { judged } from '../e2e/judged.ts'
import { Load } from '../e2e/load.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { stopwatch } from '../support/measuring.ts'
import { connect } from '../support/processes.ts'
import { runs } from '../support/runs.ts'
import { EtcdServers } from './etcd.ts'

/** Additional time for a busy machine (ms). */
const SLACK_MS = 400

async function started(t: ExecutionContext) {
  const etcd = await EtcdServers.start()
  t.teardown(() => etcd.stop())
  const cluster = new Cluster(t, etcd.url)
  for (const name of ['n1', 'n2', 'n3']) await cluster.node(name)
  const { port, httpPort } = await cluster.gateway()
  await cluster.settled()
  return { etcd, cluster, gatewayPort: port, httpPort }
}

test.serial('nodes fail in several ways under load, and nothing is lost', async (t) => {
  const etcd = await EtcdServers.start()
  t.teardown(() => etcd.stop())
  const signals = ['SIGKILL', 'SIGSTOP', 'SIGTERM', 'SIGSTOP'] as const
  await judged(t, new Cluster(t, etcd.url), signals.slice(0, runs(2, 4)))
})

longTest('the leader of etcd is killed under load, and no request fails', async (t) => {
  const { etcd, cluster, gatewayPort } = await started(t)
  const load = new Load(gatewayPort, new Judge(), 11)
  t.teardown(() => load.kill())
  const running = load.run(16)
  await load.more(200)
  const before = performance.now()
  await etcd.kill(await etcd.leader())
  await load.more(200)
  t.log(`200 transactions ${(performance.now() - before).toFixed(0)} ms after the kill`)
  load.stop()
  await running
  t.is(load.lost, 0)
  t.is(cluster.nodes.size, 3)
})

longTest(
  'without a quorum every request gets a clear error in time and /health fails, until there is a quorum again',
  async (t) => {
    const { etcd, gatewayPort, httpPort } = await started(t)
    const client = await connect(t, { port: gatewayPort, timeoutMs: 120_000 })
    await client.registerTM()
    const { xid } = await client.begin()
    await etcd.kill(0)
    await etcd.kill(1)
    const health = async () => (await fetch(`http://127.0.0.1:${httpPort}/health`)).status
    for (let i = 0; i < 20; i++) {
      const within = stopwatch(t)
      const commit = client.commit(xid)
      const others = await Promise.all([client.begin(), client.status(xid)])
      within(OUTAGE_WAIT_MS + 100 + SLACK_MS)
      const answers = [...others, await commit]
      within(DECISION_MS + 100 + SLACK_MS)
      for (const { resultCode, msg } of answers) {
        t.is(resultCode, 0)
        t.regex(msg, /try again later|the store does not answer/)
      }
      if ((await health()) === 503 && i > 0) break
    }
    t.is(await health(), 503)
    await etcd.restart(0)
    await etcd.restart(1)
    await eventually(async () => (await health()) === 200, 'the recovery of /health')
    t.is((await client.commit(xid)).globalStatus, GlobalStatus.Committed)
    t.is((await client.begin()).resultCode, 1)
  }
)
