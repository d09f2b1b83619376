// Problems that no single process can see, with real nodes and two gateways that advertise one address.

import type { Problem } from '../../plugin/problems/list.ts'
import { SeataClient } from '../client/client.ts'
import { runCommand } from '../support/command.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { Cluster } from './cluster.ts'

longTest(
  'a database with two resource ids and a killed gateway are in the API, in status and in the log',
  async (t) => {
    const cluster = new Cluster(t, undefined, ['--fragments', '2'])
    const nodes = [await cluster.node('n1'), await cluster.node('n2')]
    // Nothing listens at the advertised address.
    const start = (name: string) => cluster.gateway(0, ['--name', name, '--advertise', '127.0.0.2:0'])
    const [g1, g2] = await Promise.all([start('g1'), start('g2')])
    await cluster.settled(2)
    const at = `127.0.0.1:${g1.httpPort}`
    const items = async <Item>(path: string) =>
      ((await (await fetch(`http://${at}/api/v1/${path}`)).json()) as { items: Item[] }).items
    const codes = async () =>
      (await items<Problem>('problems')).flatMap(({ code }) => (code === 'overload' ? [] : code)).join()
    await eventually(async () => (await items('status')).length === 4 && (await codes()) === '', 'a healthy cluster')

    for (const [resourceId, { port }] of Object.entries({ direct: g1, pooled: g2 })) {
      const client = await SeataClient.connect({ port, applicationId: 'shop' })
      t.teardown(() => client.close())
      await client.registerTM()
      await client.registerRM(resourceId)
      const { xid } = await client.begin('buy')
      const applicationData = JSON.stringify({ autoCommit: true, undoLog: 'node-postgres', database: 'd1' })
      await client.request({ type: 11, xid, branchType: 0, resourceId, lockKey: 'stock:1', applicationData })
      await client.rollback(xid)
    }
    await g2.process.kill('SIGKILL')
    await eventually(async () => (await codes()) === 'gateway-lost,split-locks', 'both problems')
    const status = (await runCommand(['status', '--at', at])).join('\n')
    t.regex(status, /! Gateway g2 is lost.*Restart.*! Database d1 .*: direct \(shop\), pooled \(shop\).*exit 1$/s)
    const log = () => nodes.map(({ process }) => process.stdout + process.stderr).join()
    await eventually(() => /"level":(50|"error").*split-locks.*pooled/.test(log()), 'the error in the log')
    await start('g3')
    await eventually(async () => (await codes()) === 'split-locks', 'the replacement')
  }
)
