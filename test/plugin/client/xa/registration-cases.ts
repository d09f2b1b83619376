// A launcher on PostgreSQL works while its branch is being registered.
import { mock } from 'node:test'
import type { ExecutionContext } from 'ava'
import { SeataError } from '../../../../plugin/client/common/errors.ts'
import { eventually } from '../../../support/eventually.ts'
import type { TestClient } from '../../../support/node-client.ts'
import { add, BROKEN, recordOnlyWhenAwaited, rowsOf, take, type XaDatabase, xaTest } from './harness.ts'

const postgresTest = (title: string, run: (t: ExecutionContext, database: XaDatabase) => Promise<void>) =>
  xaTest(title, run, 'postgres')

/** Keeps the answer to the next registration from the client. The coordinator has the branch when `stored` resolves. */
function holdAnswer({ resources }: TestClient) {
  const { register } = resources
  const [stored, answer] = [Promise.withResolvers<bigint>(), Promise.withResolvers<void>()]
  resources.register = async (branch) => {
    resources.register = register
    stored.resolve(register(branch))
    await answer.promise
    return stored.promise
  }
  return { stored: stored.promise, ...answer }
}

postgresTest('a launcher writes before its registration is answered, but prepares only afterwards', async (t, db) => {
  const launcher = await db.service()
  const held = holdAnswer(launcher)
  const hurried = mock.method(launcher.transactions.requests, 'status').mock
  const order = launcher.commit(() => launcher.pool.query(add(1)))
  await eventually(() => hurried.callCount() > 0, 'the end of the work')
  await hurried.calls[0]!.result
  t.is(await db.prepared(), 0)
  held.resolve()
  await order
  t.deepEqual([await db.entries(), await db.sql('SELECT status FROM tcc_fence_log')], [[1], [{ status: 2 }]])
})

postgresTest('a launcher that calls nobody does not wait for a later record', async (t, { service, entries }) => {
  const { pool, commit } = await service()
  recordOnlyWhenAwaited(t)
  await commit(() => pool.query(add(1)))
  t.deepEqual(await entries(), [1])
})

postgresTest('a launcher waits for its registration if the server may commit in their order', async (t, db) => {
  const launcher = await db.service()
  mock.getter(launcher.resources, 'finishXaFirst', () => false)
  await launcher.commit(async () => {
    await launcher.pool.query(add(1))
    t.like(launcher.branches, [{ isInBackground: false }])
  })
})

postgresTest('a refused registration frees the rows at once, and fails all that follows', async (t, db) => {
  const launcher = await db.service({ size: 1 })
  const { pool, commit } = launcher
  const refusal = new SeataError('SEATA_UNAVAILABLE', 'no coordinator')
  const held = holdAnswer(launcher)
  const backend = async () => rowsOf(await pool.query('SELECT pg_backend_pid() AS pid'))[0].pid
  const before = await backend()
  const order = commit(async () => {
    await pool.query(take(1))
    held.reject(refusal)
    await db.sql(take(1))
    await t.throwsAsync(pool.query(add(1)), { is: refusal })
  })
  t.like(await t.throwsAsync(order), { code: 'SEATA_ROLLED_BACK', cause: refusal })
  t.deepEqual([await db.stock(), await backend()], [[9, 10], before])
})

postgresTest('a registration that fails or hangs after the work rolls the transaction back', async (t, db) => {
  const launcher = await db.service()
  const { pool, transactions } = launcher
  const lost = new SeataError('SEATA_NO_ANSWER', 'lost')
  const held = holdAnswer(launcher)
  const { requests } = transactions
  mock.method(requests, 'status', (xid: string) => {
    held.reject(lost)
    return requests.outcome(xid)
  })
  t.like(await t.throwsAsync(launcher.commit(() => pool.query(add(1)))), { code: 'SEATA_ROLLED_BACK', cause: lost })

  const hanging = holdAnswer(launcher)
  t.teardown(() => hanging.resolve())
  const transaction = (await transactions.open({}))!
  await transaction.run(() => pool.query(add(2)))
  mock.getter(transaction, 'timeLeft', () => 0)
  const error = t.throwsAsync(transaction.complete())
  // The row is free again although the answer is still missing.
  await db.sql(add(2))
  hanging.resolve()
  t.like(await error, { code: 'SEATA_ROLLED_BACK', cause: { code: 'SEATA_TIMEOUT' } })
  t.deepEqual(await db.entries(), [2])
})

postgresTest(
  "a rollback that another replica has answered keeps the launcher's branch from preparing",
  async (t, db) => {
    const [{ pool, commit, branches }, other] = [await db.service(), await db.service()]
    const overtaken = commit(async () => {
      await pool.query(add(1))
      await eventually(() => branches.length > 0, 'the registration')
      t.is(await other.resource.rollback(branches[0]!, ''), 'done')
    })
    t.like(await t.throwsAsync(overtaken), { code: 'SEATA_ROLLED_BACK', cause: { code: 'SEATA_TRANSACTION_ENDED' } })
    t.deepEqual(await db.entries(), [])

    await db.sql('CREATE TABLE seat (id INT UNIQUE DEFERRABLE INITIALLY DEFERRED)')
    const twice = commit(() => pool.query('INSERT INTO seat VALUES (1), (1)'))
    t.like(await t.throwsAsync(twice), { cause: { code: '23505' } }, "the application's own duplicate keeps its error")
  }
)

postgresTest('a rollback that overtakes the answer to the registration still reaches the branch', async (t, db) => {
  const launcher = await db.service()
  const { pool, resource, transactions } = launcher
  const held = holdAnswer(launcher)
  const { rollback } = resource
  resource.rollback = (...call) => {
    held.resolve()
    return rollback.apply(resource, call)
  }
  const order = launcher.api.transaction({}, async ({ xid, signal }) => {
    await pool.query(take(1))
    await held.stored
    t.like(await transactions.requests.rollback(xid), { outcome: 'rolledBack', settled: true })
    t.true(signal.aborted)
    await db.sql('SELECT * FROM stock FOR UPDATE NOWAIT')
  })
  await t.throwsAsync(order, { code: 'SEATA_ROLLED_BACK' })
  t.deepEqual(await db.sql('SELECT * FROM tcc_fence_log'), [])
})

postgresTest("a launcher's own branch is not taken for the work of a failed call", async (t, { service }) => {
  const { pool, rollBack, transactions } = await service()
  const callee = await service({ client: { applicationId: 'callee' } })
  recordOnlyWhenAwaited(t)
  await rollBack(async (xid) => {
    const { foreignBranches } = transactions.assertWorking()
    await pool.query(add(1))
    t.is(await foreignBranches.find(), 'none')
    const failing = callee.api.join(xid, async () => {
      await callee.pool.query(add(2))
      t.is(await foreignBranches.find(), 'unclear')
      throw BROKEN
    })
    await t.throwsAsync(failing, { is: BROKEN })
  })
})

postgresTest('a branch whose transaction was ended past the wrapper is no success', async (t, db) => {
  const { api, pool, plain, commit, begin, transactions } = await db.service({ size: 1 })
  const connections: any[] = []
  plain.on('acquire', (one: any) => connections.push(one))
  const endingWith = (sql: string) => async () => {
    await pool.query(add(1))
    const connection = connections.at(-1)
    await Object.getPrototypeOf(connection).query.call(connection, sql)
  }
  await t.throwsAsync(commit(endingWith('ROLLBACK')), { code: 'SEATA_ROLLED_BACK', message: /past the wrapped pool/ })
  const xid = await begin()
  await t.throwsAsync(api.join(xid, endingWith('ROLLBACK')), { code: 'SEATA_ROLLBACK_ONLY' })
  await transactions.requests.rollback(xid)
  t.deepEqual([await db.entries(), await db.sql('SELECT * FROM tcc_fence_log WHERE status = 2')], [[], []])
  await t.throwsAsync(commit(endingWith('COMMIT')), { code: 'SEATA_NEEDS_OPERATOR', message: /was committed past/ })
})

postgresTest('operators see no wait for a request in the background', async (t, { service, app }) => {
  const [{ api, pool, branches }, callee] = [await service(), await service({ resourceId: 'callee' })]
  const reports = mock.method(callee.resources, 'report').mock
  const xid = await api.transaction({}, async ({ xid }) => {
    await pool.query(add(1))
    await eventually(() => branches.length > 0, 'the registration')
    await callee.api.join(xid, () => callee.pool.query(add(2)))
    await reports.calls[0]!.result
    return xid
  })
  const { body } = await app.inject('/metrics')
  const timed = (type: string) => new RegExp(`duration_seconds_count\\{type="${type}"\\} (\\d+)`).exec(body)![1]
  t.deepEqual([timed('BranchRegister'), timed('BranchReport')], ['1', '0'])
  const spansOf = async () => (await app.inject(`/api/v1/traces/${encodeURIComponent(xid)}`)).json().spans ?? []
  await eventually(async () => (await spansOf())[0]?.attributes['seata.status'] === 'Committed', 'the trace')
  const requests = (await spansOf()).filter(({ name }: any) => /TC\/Branch/.test(name))
  t.deepEqual(
    requests.map(({ attributes, critical }: any) => [attributes['seata.background'], critical.length > 0]),
    [
      [true, false],
      [undefined, true],
      [true, false]
    ]
  )
})

postgresTest("a launcher's fence row does not depend on the request's role and schema", async (t, db) => {
  await db.sql('CREATE ROLE buyer; GRANT ALL ON entry TO buyer')
  const { commit, local } = await db.service()
  await commit(() => local((one) => one.query(`${add(1)}; SET LOCAL ROLE buyer; SET LOCAL search_path = ''`)))
  t.deepEqual([await db.entries(), await db.sql('SELECT status FROM tcc_fence_log')], [[1], [{ status: 2 }]])
})
