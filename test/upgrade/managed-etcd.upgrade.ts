// The managed etcd of 0.2.0 accepts the certificate of every service. This version opens its data, and ends that.

import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { canRead, flagsOf, issue, openPorts } from '../kv/etcd-access.ts'
import { ManagedNodes } from '../kv/managed.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { checkout } from './released.ts'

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
