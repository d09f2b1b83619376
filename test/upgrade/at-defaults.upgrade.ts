// A service of 1.0.0 with its default options shares a database with one of this version, which has stated its options.
import type * as ours from '../../plugin/client/instance/client.ts'
import { longAtTest, valuesOf } from '../plugin/client/at/harness.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { silentLog } from '../support/log.ts'
import { moduleOf, RELEASES } from './released.ts'

longAtTest('1.0.0 keeps our resource id, and both restore a version that is data', async (t, database) => {
  await database.migrate('CREATE TABLE page (id INT PRIMARY KEY, version INT); INSERT INTO page VALUES (1, 1)')
  const { openClient } = await moduleOf<typeof ours>(RELEASES['1.0.0'], 'plugin/client/instance/client.ts')
  async function startOld() {
    const servers = [`127.0.0.1:${database.port}`]
    const client = openClient({ applicationId: 'test', servers, logger: silentLog, connectTimeout: PATIENCE_MS })
    t.teardown(client.close)
    const pool = client.api.at(database.pool())
    await client.start()
    return { ...client, pool }
  }
  const startNew = () => database.service({ versionColumns: [] })
  for (const [startWriter, startUndoer] of [
    [startNew, startOld],
    [startOld, startNew]
  ]) {
    const writer = await startWriter!()
    const xid = await writer.transactions.requests.begin('edit', 600_000)
    await writer.api.join(xid, () => writer.pool.query('UPDATE page SET version = 2'))
    await writer.close()
    const undoer = await startUndoer!()
    await undoer.pools.maintain()
    await undoer.transactions.requests.rollback(xid)
    await eventually(async () => (await database.undoLogs()) === 0, 'the rollback')
    t.deepEqual(await valuesOf(database, 'page'), [[1, 1]])
    await undoer.close()
    await t.throwsAsync(database.service({ versionColumns: [], resourceId: 'other' }), { message: /id in use/ })
  }
})
