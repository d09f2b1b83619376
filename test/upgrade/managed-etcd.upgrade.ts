// The etcd of 0.2.0 accepts the certificate of every service. One rolling restart with this version ends that, while transactions go on.

import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { canRead, flagsOf, issue, openPorts } from '../kv/etcd-access.ts'
import { ManagedNodes } from '../kv/managed.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { checkout } from './released.ts'

const ALL = ['n1', 'n2', 'n3'] as const
const KEY = { SEATA_CLUSTER_KEY: 'only we know' }
const LONG_MS = 600_000

longTest('a cluster of 0.2.0 closes its etcd to services in a rolling restart, and a node can go back', async (t) => {
  const nodes = await ManagedNodes.prepare(t, ALL)
  const own = issue(nodes, 'seata', ['127.0.0.1'])
  const service = issue(nodes, 'payments', ['payments'])
  const released = checkout('73d68de')
  nodes.checkout = released
  for (const name of ALL) nodes.start(name, ALL, flagsOf(own), KEY)
  await Promise.all(ALL.map((name) => nodes.ready(name)))
  const links = ALL.map((name) => nodes.link(name)).join(',')
  const args = [
    'gateway',
    '--nodes',
    links,
    '--port',
    '0',
    '--http-port',
    '0',
    ...flagsOf(own),
    '--tls-clients',
    'optional'
  ]
  const { port } = await new ServerProcess(t, args, KEY, undefined, released).ready()
  const tm = async () => {
    const client = await connect(t, { port, timeoutMs: LONG_MS })
    await client.registerTM()
    return client
  }
  const begin = async () => {
    const client = await tm()
    let xid = ''
    await eventually(async () => (xid = (await client.begin('order', LONG_MS)).xid) !== '', 'a begin')
    return xid
  }
  const restart = async (name: string, version: string | undefined) => {
    await nodes.processes.get(name)!.kill('SIGTERM')
    nodes.checkout = version
    nodes.start(name, ALL, flagsOf(own), KEY)
    await nodes.ready(name)
    // A read needs the leader, so this member and the others accept each other.
    await eventually(() => canRead(nodes, name, own), `a read at ${name}`)
  }
  const open = [await begin()]
  for (const name of ALL) {
    await eventually(() => canRead(nodes, name, service), `the read of a service at ${name} of 0.2.0`)
    await restart(name, undefined)
    t.false(await canRead(nodes, name, service))
    t.deepEqual(await openPorts(nodes, name, service), [])
    open.push(await begin())
  }
  await restart('n1', released)
  const client = await tm()
  for (const xid of open) t.is((await client.commit(xid)).globalStatus, GlobalStatus.Committed)
})
