// Nodes with their own etcd, begun by a released version. That of 0.2.0 accepts the certificate of every service.

import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { Judge } from '../e2e/judge.ts'
import { Load } from '../e2e/load.ts'
import { canRead, flagsOf, issue, openPorts } from '../kv/etcd-access.ts'
import { ManagedNodes } from '../kv/managed.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { checkout, LAST } from './released.ts'

const ALL = ['n1', 'n2', 'n3'] as const
const KEY = { SEATA_CLUSTER_KEY: 'only we know this key of the cluster' }
const LONG_MS = 600_000

longTest('the managed etcd of 0.2.0 opens with its transactions, and is then closed to services', async (t) => {
  // 0.2.0 sends the host of its etcd as the TLS server name, where Node.js 25 and later refuse an IP address.
  const nodes = await ManagedNodes.prepare(t, ALL, 'localhost')
  const own = issue(nodes, 'seata', ['localhost', '127.0.0.1'])
  const service = issue(nodes, 'payments', ['payments'])
  const links = ALL.map((name) => nodes.link(name)).join(',')
  const args = ['gateway', '--nodes', links, '--port', '0', '--http-port', '0', ...flagsOf(own)]
  const start = async (version: string | undefined) => {
    nodes.checkout = version
    for (const name of ALL) nodes.start(name, ALL, flagsOf(own), KEY)
    await Promise.all(ALL.map((name) => nodes.ready(name)))
    const gateway = new ServerProcess(t, [...args, '--tls-clients', 'optional'], KEY, undefined, version)
    const client = await connect(t, { port: (await gateway.ready()).port, timeoutMs: LONG_MS })
    await client.registerTM()
    let xid = ''
    await eventually(async () => (xid = (await client.begin('order', LONG_MS)).xid) !== '', 'a begin')
    return { gateway, client, xid }
  }
  const old = await start(checkout('73d68de'))
  for (const name of ALL) await eventually(() => canRead(nodes, name, service), `the read of a service at ${name}`)
  await old.gateway.kill('SIGTERM')
  await Promise.all(ALL.map((name) => nodes.processes.get(name)!.kill('SIGTERM')))

  const { client } = await start(undefined)
  for (const name of ALL) {
    await eventually(() => canRead(nodes, name, own), `a read at ${name}`)
    t.false(await canRead(nodes, name, service))
    t.deepEqual(await openPorts(nodes, name, service), [])
  }
  t.is((await client.commit(old.xid)).globalStatus, GlobalStatus.Committed)
})

longTest('nodes of the last release with their own etcd are upgraded one by one under load, and back', async (t) => {
  const nodes = await ManagedNodes.prepare(t, ALL)
  const released = checkout(LAST)
  nodes.checkout = released
  for (const name of ALL) nodes.start(name, ALL, [], KEY)
  await Promise.all(ALL.map((name) => nodes.ready(name)))
  const args = ['gateway', '--nodes', ALL.map((name) => nodes.link(name)).join(), '--port', '0', '--http-port', '0']
  const { port, httpPort } = await new ServerProcess(t, [...args, '--open', 'api'], KEY, undefined, released).ready()
  const judge = new Judge()
  const load = new Load(() => port, judge, 22)
  t.teardown(() => load.kill())
  const running = load.run(8)
  await load.more(100, 'with the release alone')
  for (const version of [undefined, released])
    for (const name of ALL) {
      await nodes.processes.get(name)!.kill('SIGTERM')
      nodes.checkout = version
      nodes.start(name, ALL, [], KEY)
      await nodes.ready(name)
      await load.more(100, `after ${name} went ${version ? 'back' : 'to this version'}`)
    }
  load.stop()
  await running
  await eventually(async () => {
    const answer = await fetch(`http://127.0.0.1:${httpPort}/api/v1/transactions`)
    if (!answer.ok) throw new Error(await answer.text())
    return ((await answer.json()) as { items: unknown[] }).items.length === 0
  }, 'the end of all transactions')
  t.deepEqual(judge.verdict(), [])
  t.log(`${judge.transactions.size} transactions, ${load.lost} answers lost`)
  await load.close()
})
