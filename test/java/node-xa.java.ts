// One transaction with an XA branch in Node and an AT branch in Java, on our coordinator and on Java's server.

import { findTool } from '../interop/processes.ts'
import { createService } from '../plugin/client/routes/service.ts'
import { add, BROKEN, rowsOf, take, xaTest } from '../plugin/client/xa/harness.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { longTest, longUnless } from '../support/long-test.ts'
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

xaTest(
  "Java's second call books nothing, although it reaches another replica",
  async (t, database) => {
    const address = `127.0.0.1:${database.port}`
    let id = 0
    async function startReplica(): Promise<string> {
      const { app } = await createService(t, address, { applicationId: 'rooms', trust: () => true })
      const pool = app.seata.xa(database.pool())
      app.post('/', { config: { transaction: true } }, async () => {
        if (rowsOf(await pool.query('TABLE entry')).length > 0) return 'taken'
        await pool.query(add(++id))
        return 'booked'
      })
      return app.listen({ host: '127.0.0.1', port: 0 })
    }
    const [first, second] = [await startReplica(), await startReplica()]
    const options = ['-XX:TieredStopAtLevel=1', '-cp', await buildJavaClient(temporaryDirectory(t))]
    const java = new Dialogue(findTool('java'), [...options, 'Caller', address])
    t.teardown(() => java.child.kill('SIGKILL'))
    await java.ask('begin')
    t.is(await java.ask(`post ${first}`), '200 booked')
    t.regex(await java.ask(`post ${second}`), /^500 .*another call in this transaction has written/)
    await java.ask('rollback')
    await java.ask('begin')
    t.is(await java.ask(`post ${second}`), '200 booked')
    await java.ask('commit')
    t.deepEqual(await database.entries(), [2])
  },
  undefined,
  longTest
)
