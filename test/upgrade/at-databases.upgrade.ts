// A database in which a service of a release has worked in AT mode keeps its resource id, and its undo logs count.
import '../support/time-of-day.ts'

import test from 'ava'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { startApp } from '../support/app.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { longUnless } from '../support/long-test.ts'
import { startClient } from '../support/node-client.ts'
import { runSql } from '../support/sql-server.ts'
import { setTime } from '../support/time-of-day.ts'
import { whenClockReaches } from './contents.ts'
import { LAST } from './released.ts'
import { databaseWith, SQL_STORES, type SqlStore } from './sql-dump.ts'
import { AT_DATABASES, AT_RESOURCE_ID, load, putFiles } from './stored.ts'

test('the last release has a data set of each database', (t) => {
  for (const store of Object.keys(SQL_STORES)) t.true(AT_DATABASES.includes(`${LAST}-${store}-at`), store)
})

const sets = AT_DATABASES.map((name) => ({ name, store: name.split('-')[1] as SqlStore, ...load(name) }))

for (const { name, store, contents, values } of sets.sort((a, b) => a.contents.writtenAt - b.contents.writtenAt))
  longUnless(store === 'postgres')(`${name} refuses another resource id, and its transactions end`, async (t) => {
    setTime(contents.writtenAt)
    await whenClockReaches(contents.writtenAt)
    const [url, folder] = [await databaseWith(t, store, values), temporaryDirectory(t)]
    putFiles(folder, values)
    const { port } = await startApp(t, { kv: `sqlite:${folder}` })
    const plain = store === 'postgres' ? new pg.Pool({ connectionString: url }) : mysql.createPool(url)
    t.teardown(() => plain.end())
    async function start(resourceId: string) {
      const client = await startClient(t, port)
      client.api.at(plain, { resourceId })
      await client.pools.ready()
      return client.transactions.requests
    }
    await t.throwsAsync(start('other'), { message: new RegExp(`"${AT_RESOURCE_ID}", which is the id in use`) })
    const requests = await start(AT_RESOURCE_ID)
    const [kept, undone] = contents.open
    t.like(await requests.commit(kept!.xid), { outcome: 'committed', needsOperator: false })
    t.like(await requests.rollback(undone!.xid), { outcome: 'rolledBack', needsOperator: false })
    const undoLogs = () => runSql(url, 'SELECT xid FROM undo_log WHERE branch_id > 0 AND log_status = 0')
    await eventually(async () => (await undoLogs()).length === 0, 'phase two')
    t.deepEqual(await runSql(url, 'SELECT balance FROM wallet ORDER BY id'), [{ balance: 70 }, { balance: 100 }])
  })
