// A cluster on a real etcd that is frozen and killed: health, latency and alerts, also while nothing happens.

import type { ExecutionContext } from 'ava'
import { OUTAGE_WAIT_MS } from '../../tc-core/link/failover-times.ts'
import type { SeataClient } from '../client/client.ts'
import { Cluster } from '../e2e/cluster.ts'
import { Receiver } from '../plugin/alerts/receiver.ts'
import { connect } from '../support/app.ts'
import { eventually, realSleep } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { IS_MEASURING } from '../support/measuring.ts'
import { ServerProcess } from '../support/processes.ts'
import { EtcdServers } from './etcd.ts'

/** Promised time for alerts, and additional time for a busy machine (ms). */
const ALERT_MS = 5_000
const SLACK_MS = 2_500
const QUICK_MS = 100
const MEMBERS = [0, 1, 2]
const TWO_OUTAGES = Array(2).fill(['open store-outage', 'solved store-outage']).flat()

/** On a busy machine, a slow election or restart rightly causes further alerts. So those of other kinds only count while measuring. */
function assertAlerts(t: ExecutionContext, { words }: Receiver, expected: string[]): void {
  const kindOf = (alert: string) => alert.split(' ')[1]
  const kinds = expected.map(kindOf)
  t.deepEqual(
    words.filter((alert) => IS_MEASURING || kinds.includes(kindOf(alert))),
    expected
  )
}

async function started(t: ExecutionContext) {
  const etcd = await EtcdServers.start()
  t.teardown(() => etcd.stop())
  const receiver = await Receiver.start(t)
  const cluster = new Cluster(t, etcd.url, [], { SEATA_ALERT_URL: receiver.url, SEATA_ALERT_SECRET: 'secret' })
  for (const name of ['n1', 'n2', 'n3']) await cluster.node(name)
  const gateways = [await cluster.gateway(0, ['--name', 'g1']), await cluster.gateway(0, ['--name', 'g2'])]
  await cluster.settled()
  const health = async () => {
    const answers = gateways.map(({ httpPort }) => fetch(`http://127.0.0.1:${httpPort}/health`))
    return (await Promise.all(answers)).map(({ status }) => status).join()
  }
  await eventually(async () => (await health()) === '200,200', 'healthy gateways')
  if (IS_MEASURING) t.deepEqual(receiver.words, [], 'a cluster that starts is no problem')
  const count = (state: string) => receiver.words.filter((alert) => alert.startsWith(state)).length
  await eventually(() => count('open') <= count('solved'), 'the end of the alerts of a slow start')
  receiver.received.length = 0
  /** Resolves when this is the last word on its problem, and logs how long that took. */
  const told = async (state: string, kind: string, since: number) => {
    const last = () => receiver.about(kind).at(-1)
    await eventually(() => last()?.message.state === state, `the alert ${state} ${kind}`)
    const ms = last()!.at - since
    t.log(`${state} ${kind}: after ${ms} ms, by ${last()!.message.sender}`)
    if (IS_MEASURING) t.true(ms <= ALERT_MS + SLACK_MS, `the alert ${state} ${kind} came after ${ms} ms`)
  }
  return { etcd, cluster, gateways, health, receiver, told }
}

/** Latencies of begins, one after the other (ms). */
async function begins(client: SeataClient, count: number): Promise<{ ms: number; ok: boolean }[]> {
  const all: { ms: number; ok: boolean }[] = []
  for (let i = 0; i < count; i++) {
    const sent = performance.now()
    const { resultCode } = await client.begin()
    all.push({ ms: performance.now() - sent, ok: resultCode === 1 })
  }
  return all
}

const median = (all: { ms: number }[]) => all.map(({ ms }) => ms).sort((a, b) => a - b)[all.length >> 1]!

longTest(
  'an idle cluster reports that the store is frozen or dead, requests fail at once after the first seconds, and all recovers',
  async (t) => {
    const { etcd, gateways, health, receiver, told } = await started(t)
    const frozen = Date.now()
    for (const i of MEMBERS) await etcd.pause(i)
    await eventually(async () => (await health()) === '503,503', 'gateways that report the outage')
    t.log(`/health of the gateways is 503 after ${Date.now() - frozen} ms without traffic`)
    await told('open', 'store-outage', frozen)
    for (const i of MEMBERS) etcd.resume(i)
    const thawed = Date.now()
    await eventually(async () => (await health()) === '200,200', 'healthy gateways')
    t.log(`and 200 again after ${Date.now() - thawed} ms`)
    await told('solved', 'store-outage', thawed)

    const client = await connect(t, { port: gateways[0]!.port })
    client.keepAlive()
    await client.registerTM()
    const before = await begins(client, 200)
    const killed = Date.now()
    for (const i of MEMBERS) await etcd.kill(i)
    const first = await begins(client, 1)
    // The outage goes on without requests.
    await realSleep(Math.max(0, killed + OUTAGE_WAIT_MS + 3_000 - Date.now()))
    const during = await begins(client, 50)
    for (const i of MEMBERS) etcd.restart(i)
    await etcd.leader()
    const back = performance.now()
    await eventually(async () => (await begins(client, 1))[0]!.ok, 'a successful begin')
    t.log(`a begin succeeds ${(performance.now() - back).toFixed(0)} ms after etcd has a leader`)
    const after = await begins(client, 200)
    const [a, b, c] = [before, during, after].map((all) => median(all).toFixed(1))
    t.log(
      `median of a begin: ${a} ms before, ${b} ms during the outage (first: ${first[0]!.ms.toFixed(0)} ms), ${c} ms after`
    )
    t.true(during.every(({ ok }) => !ok))
    if (IS_MEASURING) t.true(median(during) <= QUICK_MS, `begins take ${b} ms in the middle of an outage`)
    t.true(after.every(({ ok }) => ok))
    await eventually(() => receiver.about('store-outage').length >= 4, 'the end of the second outage')
    assertAlerts(t, receiver, TWO_OUTAGES)
  }
)

longTest('the death of a node, and of all nodes, is told once, by whoever is left', async (t) => {
  const { cluster, receiver, told } = await started(t)
  const { link, process } = cluster.nodes.get('n1')!
  const killed = Date.now()
  await process.kill('SIGKILL')
  await told('open', 'missing-replicas', killed)
  t.is(receiver.about('missing-replicas')[0]!.message.sender, 'n2')
  await cluster.node('n1', link)
  await eventually(() => receiver.about('missing-replicas').length >= 2, 'the end')
  const oneDeath = ['open missing-replicas', 'solved missing-replicas']
  assertAlerts(t, receiver, oneDeath)
  const dead = Date.now()
  await Promise.all([...cluster.nodes.values()].map((node) => node.process.kill('SIGKILL')))
  await told('open', 'no-nodes', dead)
  // The other gateway gets as long as is promised for an alert.
  await realSleep(ALERT_MS)
  assertAlerts(t, receiver, [...oneDeath, 'open no-nodes'])
  for (const [name, node] of [...cluster.nodes]) await cluster.node(name, node.link)
  await eventually(() => receiver.words.includes('solved no-nodes'), 'the end')
})

longTest('a single process stays up without its store, answers fast, and recovers by itself', async (t) => {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const receiver = await Receiver.start(t)
  const args = ['start', '--kv', etcd.url, '--port', '0', '--http-port', '0']
  const process = new ServerProcess(t, args, { SEATA_ALERT_URL: receiver.url })
  const { port, httpPort } = await process.ready()
  const client = await connect(t, { port })
  await client.registerTM()
  t.true((await begins(client, 20)).every(({ ok }) => ok))
  for (const [round, fail] of [() => etcd.pause(0), () => etcd.kill(0)].entries()) {
    const failed = Date.now()
    await fail()
    const [first] = await begins(client, 1)
    while (Date.now() < failed + OUTAGE_WAIT_MS + 2_000) await begins(client, 1)
    const during = await begins(client, 50)
    t.log(`first begin: ${first!.ms.toFixed(0)} ms, later ones: ${median(during).toFixed(1)} ms`)
    t.true(during.every(({ ok }) => !ok))
    if (IS_MEASURING) t.true(median(during) <= QUICK_MS, `${median(during)} ms`)
    t.is((await fetch(`http://127.0.0.1:${httpPort}/health`)).status, 503)
    if (etcd.pids.length > 0) etcd.resume(0)
    else etcd.restart(0)
    await etcd.leader()
    const back = performance.now()
    await eventually(async () => (await begins(client, 1))[0]!.ok, 'a successful begin')
    t.log(`a begin succeeds ${(performance.now() - back).toFixed(0)} ms after etcd has a leader`)
    // An outage that follows at once would count as the same one.
    await eventually(() => receiver.about('store-outage').length >= 2 * (round + 1), 'the end of the outage')
  }
  assertAlerts(t, receiver, TWO_OUTAGES)
})
