// When a running server takes Seata's servers for gone.
import test from 'ava'
import { JavaWatch } from '../../plugin/shared-state/java-watch.ts'
import { SeataTables } from '../../plugin/shared-state/seata-tables.ts'
import { TRIAL_MS } from '../../tc-core/storage/sql/logins.ts'
import { eventually } from '../support/eventually.ts'
import { recordingLog } from '../support/log.ts'
import { SqlServer } from '../support/sql-server.ts'

test('the watch outlasts a refused login, and a killed server of Seata counts until its transactions time out', async (t) => {
  const server = await SqlServer.start(t, 'PostgreSQL')
  await server.sql('CREATE TABLE global_table (status INT, begin_time BIGINT, timeout INT)')
  // Each round of the watch begins with this call.
  const { lastBegin } = SeataTables.prototype
  let rounds = 0
  SeataTables.prototype.lastBegin = function () {
    return lastBegin.call(this).finally(() => rounds++)
  }
  TRIAL_MS.refused = 1
  const logger = recordingLog()
  const tables = { globalTable: 'global_table', branchTable: 'branch_table', distributedLockTable: undefined }
  const watch = new JavaWatch({ kv: server.url('postgres', 'tc'), ...tables }, logger)
  t.teardown(() => watch.stop())
  void watch.run()
  await eventually(() => logger.lines.length > 0, 'the refusal')
  await server.sql('CREATE USER tc SUPERUSER')
  await eventually(() => rounds > 0, 'the first look')

  await server.sql(`INSERT INTO global_table VALUES (1, ${Date.now()}, 3600000)`)
  await eventually(() => watch.trouble !== null, 'the begin')
  rounds = 0
  await eventually(() => rounds >= 2, 'a whole round without a begin')
  t.regex(String(watch.trouble), /a server of Seata has begun/)
  await server.sql('UPDATE global_table SET timeout = 0')
  await eventually(() => watch.trouble === null, 'the timeout')
})
