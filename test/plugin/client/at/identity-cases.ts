// One database has one resource id, under whatever addresses its services reach it.
import { readFileSync } from 'node:fs'
import { jdbcUrlOf } from '../../../../plugin/client/databases/jdbc-url.ts'
import { migrate } from '../../../../plugin/client/index.ts'
import { startClient } from '../../../support/node-client.ts'
import { runSql, SqlServer } from '../../../support/sql-server.ts'
import { type AtDatabase, atTest, fullAtTest, longAtTest, send, serviceOf, valuesOf } from './harness.ts'

const MANUAL = readFileSync(new URL('../../../../docs/reference/at.md', import.meta.url), 'utf8')
const STOCK = 'CREATE TABLE stock (id INT PRIMARY KEY, free INT); INSERT INTO stock VALUES (1, 10)'
const TAKE = 'UPDATE stock SET free = free - 1'
const OTHER_ID = { code: 'SEATA_OPTION_INVALID', message: /^resourceId must be/ }
const otherAddress = ({ url }: AtDatabase): string => url.replace('127.0.0.1', 'localhost')

fullAtTest('a second address is refused, and the id in its error finishes open branches', async (t, database) => {
  await database.migrate(STOCK)
  const [first, url] = [await database.service(), otherAddress(database)]
  const { message } = await t.throwsAsync(database.service({ url }), OTHER_ID)
  const resourceId = /"(.*?)"/.exec(message)![1]
  t.is(resourceId, jdbcUrlOf(first.plain))
  const moved = await database.service({ url, resourceId, lockRetries: 0 })
  const outcome = await moved.rollBack(async (xid) => {
    await first.api.join(xid, () => first.pool.query(TAKE)).then(first.close)
    await t.throwsAsync(
      moved.transactions.outside(() => moved.pool.query(TAKE)),
      { code: 'SEATA_LOCK_CONFLICT' }
    )
  })
  t.deepEqual([outcome, await valuesOf(database, 'stock')], ['rolledBack', [[1, 10]]])
})

fullAtTest('of services that start at once with different ids, one is accepted', async (t, database) => {
  await database.migrate(STOCK)
  const starts = await Promise.allSettled(['a', 'b', 'c'].map((resourceId) => database.service({ resourceId })))
  t.deepEqual(starts.map((one) => (one.status === 'rejected' ? one.reason.code : 'accepted')).sort(), [
    OTHER_ID.code,
    OTHER_ID.code,
    'accepted'
  ])
})

fullAtTest(
  'a service with another id reads and rolls back, and writes once the id is given up',
  async (t, database) => {
    await database.migrate(STOCK)
    const [client, plain] = [await startClient(t, database.port), database.pool()]
    const { api, pool, commit, rollBack, pools } = serviceOf(client, client.api.at(plain, { resourceId: 'old' }), plain)
    const giveUp = () => database.sql(/DELETE FROM undo_log [^`\n]+/.exec(MANUAL)![0])
    const outcome = await rollBack(async () => {
      await pool.query(TAKE)
      await giveUp()
      await (await database.service({ resourceId: 'new' })).close()
      await pools.maintain()
      await t.throwsAsync(pool.query(TAKE), OTHER_ID)
      await pool.query('SELECT * FROM stock')
    })
    await t.throwsAsync(api.waitForRows(pool, 'stock', [1]), OTHER_ID)
    await t.throwsAsync(pool.query(TAKE), OTHER_ID)
    t.deepEqual([outcome, await valuesOf(database, 'stock')], ['rolledBack', [[1, 10]]])
    await giveUp()
    await commit(() => pool.query(TAKE))
  }
)

atTest('the login in a resource id is neither stored nor shown', async (t, database) => {
  await database.migrate(STOCK)
  await database.service({ resourceId: 'jdbc:mysql://shop:hunter2@db/shop' })
  for (const resourceId of ['jdbc:mysql://db/shop', 'jdbc:mysql://db/shop?password=hunter3']) {
    const { message } = await t.throwsAsync(database.service({ resourceId }), OTHER_ID)
    t.regex(message, /"jdbc:mysql:\/\/db\/shop" with its login/)
    t.notRegex(message + (await valuesOf(database, 'undo_log')), /hunter/)
  }
})

atTest(
  'beside Java, each schema may have its own id',
  async (t, { migrate, service }) => {
    await migrate(STOCK)
    await service({ sharedWithJava: true, resourceId: 'jdbc:postgresql://db/shop?currentSchema=a' })
    await service({ sharedWithJava: true, resourceId: 'jdbc:postgresql://db/shop' })
    await t.throwsAsync(service({ resourceId: 'jdbc:postgresql://db/shop?currentSchema=b' }), OTHER_ID)
    await t.throwsAsync(service({ sharedWithJava: true, resourceId: 'jdbc:postgresql://pooler/shop' }), OTHER_ID)
  },
  'postgres'
)

atTest('the id outlasts every clean-up of old undo logs', async (t, database) => {
  await database.migrate(STOCK)
  await (await database.service()).pools.maintain()
  // As Java's client does it.
  await database.sql('DELETE FROM undo_log WHERE log_created <= now()')
  await t.throwsAsync(database.service({ resourceId: 'other' }), OTHER_ID)
})

fullAtTest(
  'a read-only database records no id, serves reads, and is checked when it accepts writes',
  async (t, database) => {
    await database.migrate(STOCK)
    const name = new URL(database.url).pathname.slice(1)
    const setReadOnly = (value: string) =>
      database.sql(
        database.dialect === 'mysql'
          ? `SET GLOBAL read_only = ${value}`
          : `SET transaction_read_only = off; ALTER DATABASE ${name} SET default_transaction_read_only = ${value}`
      )
    t.teardown(() => setReadOnly('off'))
    await setReadOnly('on')
    const replica = await database.service({ url: otherAddress(database) })
    t.deepEqual(await valuesOf(database, 'undo_log'), [])
    await setReadOnly('off')
    await database.service()
    await setReadOnly('on')
    await database.service({ url: otherAddress(database) })
    const read = () => send(replica, 'SELECT sqrt(free) FROM stock', 'BEGIN', 'SELECT * FROM stock', 'COMMIT')
    await read().then(() => replica.commit(read))
    await t.throwsAsync(replica.api.waitForRows(replica.pool, 'stock', [1]), { message: /read-only/ })
    await setReadOnly('off')
    if (database.dialect === 'mysql') await t.throwsAsync(replica.pool.query(TAKE), OTHER_ID)
  }
)

longAtTest(
  'a standby serves queries with functions and local transactions under its own address',
  async (t, database) => {
    const primary = await SqlServer.start(t, 'PostgreSQL')
    const url = await primary.createDatabase()
    await runSql(url, STOCK)
    await migrate(database.pool(1, url), { mode: 'at' })
    await (await database.service({ url })).close()
    const { port } = await primary.replica(t)
    const standby = await database.service({ url: Object.assign(new URL(url), { port }).href })
    const QUERY = 'SELECT sqrt(free) FROM stock'
    await t.notThrowsAsync(send(standby, QUERY, 'BEGIN', QUERY, 'COMMIT'))
    await t.notThrowsAsync(standby.commit(() => send(standby, QUERY, 'BEGIN', 'SELECT * FROM stock', 'COMMIT')))
  },
  'postgres'
)

atTest(
  'with either id, a second pool of one database is told to share the first',
  async (t, database) => {
    await database.migrate(STOCK)
    const { api, pools } = await database.service({ resourceId: 'a' })
    const advice = { code: 'SEATA_OPTION_INVALID', message: /share one wrapped pool/ }
    t.throws(() => api.at(database.pool(), { resourceId: 'a' }), advice)
    api.at(database.pool(), { resourceId: 'b' })
    await t.throwsAsync(pools.ready(), advice)
    api.xa(database.pool())
    t.throws(() => api.xa(database.pool()), advice)
  },
  'postgres'
)
