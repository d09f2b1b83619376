// Phase two of XA branches at the wrong time, in another process, or never.
import { mock } from 'node:test'
import { MAX_QUESTIONS, SCANS_PER_REPORT } from '../../../../plugin/client/xa/recovery.ts'
import { GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { blocksOf, read } from '../../../docs/markdown.ts'
import { startApp } from '../../../support/app.ts'
import { eventually, PATIENCE_MS } from '../../../support/eventually.ts'
import { declareResource } from '../../../support/node-client.ts'
import { add, BROKEN, xaTest } from './harness.ts'

xaTest(
  'another replica finishes a branch, repeatedly, and never reports the other outcome',
  async (t, { service, entries }) => {
    const [{ api, pool, begin, branches }, { resource }] = [await service(), await service()]
    for (const [id, decision, other] of [
      [1, 'commit', 'rollback'],
      [2, 'rollback', 'commit']
    ] as const) {
      await api.join(await begin(), () => pool.query(add(id)))
      const branch = { ...branches.at(-1)!, applicationData: '{"required":true}' }
      for (const _ of [1, 2]) t.is(await resource[decision](branch, ''), 'done')
      t.is(await resource[other](branch, ''), 'needsOperator')
    }
    t.deepEqual(await entries(), [1])
  }
)

xaTest('a prepared branch that has vanished fails the commit, but a failed call does not', async (t, { service }) => {
  const { api, pool, begin, branches, resource, resources, transactions } = await service()
  const [lost, tolerant] = [await begin(), await begin()]
  const reports = mock.method(resources, 'report').mock
  await api.join(lost, () => pool.query(add(1)))
  await reports.calls[0]!.result
  await resource.rollback(branches[0]!, '')
  t.like(await transactions.requests.commit(lost), { needsOperator: true })
  await t.throwsAsync(api.join(tolerant, () => pool.query(add(1)).then(() => Promise.reject(BROKEN))))
  t.like(await transactions.requests.commit(tolerant), { outcome: 'committed', settled: true })
})

xaTest('a participant answers before its report arrives, and commits without it', async (t, { service, entries }) => {
  const { api, pool, begin, resources, transactions } = await service()
  const held = Promise.withResolvers<void>()
  t.teardown(() => held.resolve())
  const reports = mock.method(resources, 'report', () => held.promise).mock
  const xid = await begin()
  await api.join(xid, () => pool.query(add(1)))
  t.is(reports.callCount(), 1)
  t.like(await transactions.requests.commit(xid), { outcome: 'committed', settled: true })
  t.deepEqual(await entries(), [1])
})

xaTest('a process notices that its prepared branch has vanished, even if its report was lost', async (t, db) => {
  const { api, pool, begin, branches, resources, transactions, xaPools } = await db.service()
  const other = await db.service()
  mock.method(resources, 'report', () => Promise.reject(BROKEN))
  const xid = await begin()
  await api.join(xid, () => pool.query(add(1)))
  await other.resource.rollback(branches[0]!, '')
  for (const _ of [1, 2]) await xaPools.scan()
  t.like(await transactions.requests.commit(xid), { needsOperator: true })
})

xaTest('a client that closes first delivers its reports', async (t, { service }) => {
  const [first, { resource, transactions }] = [
    await service({ client: { closeTimeout: PATIENCE_MS } }),
    await service()
  ]
  const { report } = first.resources
  const delay = Promise.withResolvers<void>()
  first.resources.report = (...args) => delay.promise.then(() => report.apply(first.resources, args))
  const xid = await first.begin()
  await first.api.join(xid, () => first.pool.query(add(1)))
  const closed = first.close()
  await resource.rollback(first.branches[0]!, '')
  delay.resolve()
  await closed
  // The first call may still go to the closed client.
  let verdict = await transactions.requests.commit(xid)
  const hasEnded = async () => (verdict = await transactions.requests.outcome(xid)).needsOperator || verdict.settled
  await eventually(hasEnded, 'phase two')
  t.true(verdict.needsOperator)
})

xaTest('a rollback that overtakes the begin or the prepare wins', async (t, { service, entries }) => {
  const [{ api, pool, begin, branches, resources, transactions }, other] = [await service(), await service()]
  const xid = await begin()
  const overtaken = api.join(xid, async () => {
    await pool.query(add(1))
    for (const decision of ['commit', 'rollback'] as const)
      t.is(await other.resource[decision](branches[0]!, ''), 'again')
    await transactions.requests.rollback(xid)
  })
  await t.throwsAsync(overtaken, { code: 'SEATA_ROLLBACK_ONLY' })
  const { register } = resources
  resources.register = (branch) => register(branch).finally(() => other.resource.rollback(branches[1]!, ''))
  await t.throwsAsync(
    api.join(await begin(), () => pool.query(add(2))),
    { code: 'SEATA_TRANSACTION_ENDED' }
  )
  t.deepEqual(await entries(), [])
})

xaTest('a launcher must not commit the steps of a failed call without its SQL', async (t, { service }) => {
  const { api, pool, begin, transactions } = await service()
  const step = api.step('charge', { fence: false, run() {}, compensate() {} })
  const call = (await transactions.open({}, await begin()))!
  await call.run(() => pool.query(add(1)).then(() => step()))
  await call.rollback(BROKEN)
  t.true(call.forbidsCommit)
})

xaTest(
  'a branch that no coordinator knows is left alone, and reported with SQL that works',
  async (t, { service, sql, entries, prepared }) => {
    const first = await service()
    const xid = await first.begin()
    await first.api.join(xid, () => first.pool.query(add(1)))
    await first.close()
    const { app, port } = await startApp(t)
    const { xaPools, lines, reporter } = await service({ port })
    for (let i = 0; i <= SCANS_PER_REPORT; i++) await xaPools.scan()
    await reporter.report()
    const reported = async () => (await app.inject('/api/v1/status')).json().services[0].leftovers[0]
    await eventually(reported, 'the report')
    t.like(await reported(), { kind: 'branches', examples: [] })
    t.is(await prepared(), 1)
    const [, named, commit] = /tx show ([\w.:]+).*?either (.*?) or /.exec(JSON.stringify(lines))!
    await sql(commit!)
    t.deepEqual([named, await entries()], [xid, [1]])
  }
)

xaTest(
  'an XA branch that keeps failing holds up neither the others nor a later refund',
  async (t, { service, prepared }) => {
    const [first, second] = [await service(), await service({ resourceId: 'second' })]
    const refund = declareResource(first, 'refund')
    const xid = await first.begin()
    for (const [id, { api, pool }] of [first, second].entries()) await api.join(xid, () => pool.query(add(id)))
    await first.api.join(xid, () => refund.register())
    const { rollback } = second.resource
    second.resource.rollback = async () => 'again'
    await first.transactions.requests.rollback(xid)
    await eventually(() => refund.calls.length > 0, 'the refund')
    t.is(await prepared(), 1)
    second.resource.rollback = rollback
  }
)

xaTest('an operator settles branches as the manual says', async (t, { service, sql, dialect, entries }) => {
  const page = 'docs/reference/xa.md'
  const { api, pool, begin } = await service()
  for (const [id, verb] of ['COMMIT', 'ROLLBACK'].entries()) {
    const xid = await begin()
    await api.join(xid, () => pool.query(add(id)))
    const shown = (start: string) => new RegExp(`\`(${start} .*?)\``).exec(read(page))![1]!
    if (dialect === 'postgres') {
      const { gid } = (await sql(blocksOf(page, 'sql')[0]!)).find((row) => row.xid === xid)
      await sql(shown(`${verb} PREPARED`).replace('GID', gid))
    } else {
      const { data, gtrid_length } = (await sql('XA RECOVER')).find((row) => String(row.data).startsWith(`${xid}-`))
      await sql(shown(`XA ${verb}`).replace('XID', xid).replace('-BRANCH', String(data).slice(gtrid_length)))
    }
    // The guide to restores recognizes a committed branch by this row.
    const fence = await sql(`SELECT status FROM tcc_fence_log WHERE xid = '${xid}'`)
    t.deepEqual(fence, verb === 'COMMIT' ? [{ status: 2 }] : [])
  }
  t.deepEqual(await entries(), [0])
})

xaTest('a launcher whose own prepared branch has vanished reports no success', async (t, { service }) => {
  const [{ pool, commit, branches, transactions }, other] = [await service(), await service()]
  const { requests } = transactions
  const send = requests.commit.bind(requests)
  requests.commit = (xid) => other.resource.rollback(branches[0]!, '').then(() => send(xid))
  await t.throwsAsync(
    commit(() => pool.query(add(1))),
    { code: 'SEATA_NEEDS_OPERATOR' }
  )
})

xaTest('a process keeps its prepared branch until a status proves the decision', async (t, { service, prepared }) => {
  const { api, pool, begin, transactions, xaPools } = await service()
  const xid = await begin()
  await api.join(xid, () => pool.query(add(1)))
  for (const [outcome, status] of [
    ['committed', GlobalStatus.Committing],
    ['rolledBack', GlobalStatus.TimeoutRollbacking],
    ['unknown', GlobalStatus.Finished]
  ] as const) {
    transactions.requests.outcome = async () => ({ outcome, status, settled: false, needsOperator: false })
    for (const _ of [1, 2, 3]) await xaPools.scan()
    t.is(await prepared(), 1, outcome)
  }
  await transactions.requests.commit(xid)
})

xaTest('a branch whose phase two the database has lost is finished as decided', async (t, { service, entries }) => {
  const first = await service()
  first.resource.commit = first.resource.rollback = async () => 'done'
  for (const [id, decision] of (['commit', 'rollback'] as const).entries()) {
    const xid = await first.begin()
    await first.api.join(xid, () => first.pool.query(add(id)))
    await first.transactions.requests[decision](xid)
  }
  await first.close()
  const { api, xaPools } = await service()
  for (const _ of [1, 2]) await xaPools.scan()
  t.deepEqual(await entries(), [0])
  t.regex(api.xaMetrics(), /prepared_branches\{.*\} 0\n.*age_seconds\{.*\} 0\n$/s)
})

xaTest(
  'many branches that cannot be finished are counted, and hold up no other',
  async (t, { service, sql, prepared }) => {
    const { api, begin, transactions, xaPools } = await service({ resourceId: 'a "b"' })
    const [committed, rolledBack] = [await begin(), await begin()]
    await Promise.all([transactions.requests.commit(committed), transactions.requests.rollback(rolledBack)])
    // Like Java's, they have no row in the fence, and the transaction may have committed without such a branch.
    const xids = [committed, ...Array.from({ length: MAX_QUESTIONS }, (_, i) => `127.0.0.1:1:${i + 1}`), rolledBack]
    const gids = xids.map((xid) => `'9752_${btoa(xid)}_${btoa('-1')}'`)
    await sql(gids.map((gid) => `BEGIN; PREPARE TRANSACTION ${gid}`).join(';'))
    for (const _ of [1, 2, 3]) await xaPools.scan()
    t.is(await prepared(), MAX_QUESTIONS + 1)
    t.true(api.xaMetrics().includes(`\nseata_client_xa_prepared_branches{resource="a \\"b\\""} ${MAX_QUESTIONS + 1}\n`))
    t.true(Number(/age_seconds\{.*\} (.*)/.exec(api.xaMetrics())![1]) > 0)
    for (const gid of gids.slice(0, -1)) await sql(`ROLLBACK PREPARED ${gid}`)
  },
  'postgres'
)
