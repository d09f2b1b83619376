// Two MySQL servers that both take writes, and replicate asynchronously. The coordinator must not stop their replication.
import test, { type ExecutionContext } from 'ava'
import mysql2 from 'mysql2/promise'
import { runProgram } from '../../plugin/commands/program.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { Peers } from '../e2e/peers.ts'
import { eventually } from '../support/eventually.ts'
import { connect } from '../support/processes.ts'
import { SqlServer } from '../support/sql-server.ts'
import { movingAddress } from './failing-over.ts'

const PRODUCT = process.env.MYSQLD ? 'MySQL' : 'MariaDB'

/** The user `app` has no global privilege. */
async function startMasters(t: ExecutionContext) {
  const first = await SqlServer.start(t, PRODUCT)
  const second = await first.replica(t)
  // Further workers would lock our rows early, and the peers would wait for those locks instead.
  if (PRODUCT === 'MySQL') await second.sql('STOP REPLICA; SET GLOBAL replica_parallel_workers = 1; START REPLICA')
  await first.sql('CREATE DATABASE seata; CREATE USER app; GRANT ALL ON seata.* TO app')
  await first.sql('CREATE TABLE seata.paid (id INT PRIMARY KEY)')
  await second.set('read_only', 0)
  const pay = (id: number) => first.sql(`INSERT INTO seata.paid VALUES (${id})`)
  const isPaid = (id: number) =>
    second.sql(`SELECT 1 FROM seata.paid WHERE id = ${id}`).then(
      ({ length }) => length > 0,
      () => false
    )
  const arrival = (id: number) => eventually(() => isPaid(id), 'replication')
  await pay(1)
  await arrival(1)
  return { first, second, pay, arrival }
}

const urlOf = (...servers: { port: number }[]) => `mysql://app@${servers.map(({ port }) => `127.0.0.1:${port}`)}/seata`

test.serial(`${PRODUCT}: nothing is put back while the server applies its log`, async (t) => {
  const { first, second, pay, arrival } = await startMasters(t)
  const address = await movingAddress(t, first.port)
  const peers = new Peers(t, urlOf(address))
  const peer = await peers.start()
  await pay(2)
  await arrival(2)
  const blocker = await mysql2.createConnection(second.url('seata'))
  await blocker.query('LOCK TABLES paid READ')
  await pay(3)
  const client = await connect(t, peer)
  await client.registerTM()
  const { xid } = await client.begin('late', 600_000)
  await pay(4)
  address.moveTo(second.port)
  await eventually(async () =>
    /still replicates.*STOP REPLICA/.test(JSON.stringify(await peers.get('/api/v1/problems')))
  )
  const shown: string[] = []
  const terminal = { print: (text: string) => void shown.push(text), ask: null, fail: () => {} }
  await t.throwsAsync(runProgram(['accept-loss', '--kv', urlOf(second)], {}, terminal), { message: /--yes/ })
  t.regex(shown.join(), /still replicates.*STOP REPLICA/)
  await blocker.end()
  await arrival(4)
  await eventually(async () => (await peers.get('/health/detail')).ok, 'the end of the repair')
  const next = await connect(t, peer)
  await next.registerTM()
  t.like(await next.status(xid), { globalStatus: GlobalStatus.Begin })
})

test.serial(`${PRODUCT}: a server tells whether it replicates`, async (t) => {
  const { first, second } = await startMasters(t)
  const stores = [await openStorage(urlOf(second)), await openStorage(second.url('seata'))]
  for (const store of stores) t.teardown(() => store.close())
  const answers = () => Promise.all(stores.map(({ profile }) => profile.primary!.replication()))
  t.deepEqual(await answers(), ['running', 'running'])
  await second.sql('STOP REPLICA SQL_THREAD')
  const hidden = PRODUCT === 'MySQL' ? 'unknown' : 'none'
  t.deepEqual(await answers(), [hidden, 'running'])
  await second.sql('STOP REPLICA')
  t.deepEqual(await answers(), [hidden, 'none'])
  if (PRODUCT === 'MySQL') return
  await second.sql('RESET REPLICA ALL')
  await second.sql(
    `CHANGE MASTER 'named' TO MASTER_HOST = '127.0.0.1', MASTER_PORT = ${first.port}, MASTER_USER = 'root'`
  )
  await second.sql("START REPLICA 'named' IO_THREAD")
  t.deepEqual(await answers(), [hidden, 'running'])
  await second.sql('STOP ALL REPLICAS')
  t.deepEqual(await answers(), [hidden, 'none'])
})

test.serial(`${PRODUCT}: a list of two masters is refused before anything is written`, async (t) => {
  const { first, second } = await startMasters(t)
  await t.throwsAsync(openStorage(urlOf(first, second)), { message: /as one server or one synchronous cluster/ })
  t.is((await first.sql('SHOW TABLES FROM seata')).length, 1)
  await second.set('read_only', 1)
  await (await openStorage(urlOf(second, first))).close()
})
