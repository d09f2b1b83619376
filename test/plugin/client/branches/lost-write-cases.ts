// The database loses the last write of a step with external effects, as in a failover to a replica that lags.
import { mock } from 'node:test'
import { inspect } from 'node:util'
import type { ExecutionContext } from 'ava'
import { FenceStatus } from '../../../../plugin/client/branches/fence/table.ts'
import { startApp } from '../../../support/app.ts'
import { eventually } from '../../../support/eventually.ts'
import { startClient } from '../../../support/node-client.ts'
import { databaseTest, type TestDatabase } from './drivers.ts'

const { Started, Tried, Committed, RolledBack, Cancelled } = FenceStatus
const LOSE = `UPDATE tcc_fence_log SET status = ${Started} WHERE status = ${Tried}`

async function start(t: ExecutionContext, database: TestDatabase) {
  const { port } = await startApp(t, { routes: 'none', retryPeriod: 10 })
  const [service, caller] = [await startClient(t, port), await startClient(t, port, { applicationId: 'caller' })]
  const calls: string[] = []
  const options = { fence: database.pool(), effects: 'external' } as const
  const undo = () => calls.push('undo')
  const run = () => {}
  const step = service.api.step('step', { ...options, run, compensate: undo })
  const action = service.api.tcc('action', { ...options, prepare: run, commit() {}, rollback: undo })
  return { service, caller: caller.api, calls, step, action }
}

databaseTest('a lost success needs an operator, in a launcher and in a called service', async (t, database) => {
  const { service, caller, calls, step, action } = await start(t, database)
  const reports = mock.method(service.resources, 'report').mock
  const lose = async () => {
    await eventually(async () => (await database.statuses()).includes(Tried))
    await database.sql(LOSE)
  }
  // A launcher notices the loss of a step before it decides: see early-cases.ts.
  const orders = [
    () => service.api.transaction({}, () => action().then(lose)),
    ...[step, action].map(
      (pay) => () => caller.transaction({}, ({ xid }) => service.api.join(xid, () => pay()).then(lose))
    )
  ]
  for (const order of orders)
    t.like(await t.throwsAsync(order()), { code: 'SEATA_NEEDS_OPERATOR', outcome: 'committed' })
  t.deepEqual([calls, await database.statuses()], [[], [Started, Started, Started]])
  t.is(reports.callCount(), 3, 'each branch reports once')
  t.regex(inspect(service.lines, { depth: 4 }), /the database has lost that/)
})

databaseTest('a called step whose process has crashed is undone, even if its row is lost too', async (t, database) => {
  const { service, caller, calls, step } = await start(t, database)
  const registrations = mock.method(service.resources, 'register').mock
  await caller.transaction({}, ({ xid }) => service.api.join(xid, () => step()))
  /** Leaves what the coordinator knows of a step until its handler has ended. */
  const crash = (xid: string) => service.resources.register({ ...registrations.calls[0]!.arguments[0], xid })
  await caller.transaction({}, ({ xid }) => crash(xid))
  await t.throwsAsync(caller.transaction({}, ({ xid }) => crash(xid).then(() => Promise.reject(new Error('no')))))
  t.deepEqual(
    [calls, (await database.statuses()).sort()],
    [
      ['undo', 'undo'],
      [Committed, RolledBack, Cancelled]
    ]
  )
})
