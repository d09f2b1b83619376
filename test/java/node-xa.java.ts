// One transaction with an XA branch in Node and an AT branch in Java, on our coordinator and on Java's server.

import { findTool } from '../interop/processes.ts'
import { add, BROKEN, take, xaTest } from '../plugin/client/xa/harness.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { longUnless } from '../support/long-test.ts'
import { declareResource } from '../support/node-client.ts'
import { buildJavaClient, Dialogue } from './java-client.ts'
import { startJavaServers } from './java-servers.ts'

for (const server of ["Java's server", 'our coordinator'])
  xaTest(
    `${server}: either side launches, and a failing step holds no rows`,
    async (t, database) => {
      await database.migrate('', ['stock'])
      const { port } = server === 'our coordinator' ? database : await startJavaServers(t, 'file')
      const address = `127.0.0.1:${port}`
      const node = await database.service({ port })
      const { host, pathname } = new URL(database.url)
      const options = ['-XX:TieredStopAtLevel=1', '-cp', await buildJavaClient(temporaryDirectory(t))]
      const java = new Dialogue(findTool('java'), [
        ...options,
        'AtPartner',
        address,
        `jdbc:postgresql://${host}${pathname}?user=postgres`
      ])
      t.teardown(() => java.child.kill('SIGKILL'))
      let id = 0
      async function work(xid: string) {
        await node.api.join(xid, () => node.pool.query(add(++id)))
        t.is(await java.ask(`join ${xid} ${take(1)}`), 'changed 1')
      }
      for (const decision of ['rollback', 'commit']) {
        await work(await java.ask('begin'))
        await java.ask(decision)
      }
      await t.throwsAsync(
        node.api.transaction({}, ({ xid }) => work(xid).then(() => Promise.reject(BROKEN))),
        { is: BROKEN }
      )
      await node.api.transaction({}, ({ xid }) => work(xid))
      t.deepEqual(
        [await database.entries(), await database.stock()],
        [
          [2, 4],
          [8, 10]
        ]
      )

      const provider = declareResource(node, 'provider', () => 'again')
      const xid = await node.begin()
      await node.api.join(xid, async () => [
        await provider.register(),
        await node.pool.query(add(5)),
        await provider.register()
      ])
      t.like(await node.transactions.requests.rollback(xid), { settled: false })
      await eventually(async () => (await node.xaPools.scan().then(database.prepared)) === 0, 'the rollback')
      t.deepEqual(await database.entries(), [2, 4])
    },
    'postgres',
    longUnless(server === 'our coordinator')
  )
