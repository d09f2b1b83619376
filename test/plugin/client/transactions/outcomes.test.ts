// Committed, rolled back and unknown: every answer of a server leads to the right one.
import test from 'ava'
import { SeataError } from '../../../../plugin/client/index.ts'
import type { Requests } from '../../../../plugin/client/transactions/requests.ts'
import { GlobalStatus, statusName } from '../../../../tc-core/wire/messages/codes.ts'
import { failed, inTurn, NOT_LEADER, scripted } from '../scripted-server.ts'

const nothing = () => 'result'
const forever = () => new Promise<never>(() => {})
const BROKEN = new Error('broken')
const broken = () => Promise.reject(BROKEN)

/** The result, or the code and the outcome of the error. */
const summary = (work: Promise<unknown>) =>
  work.catch((error) => (error instanceof SeataError ? `${error.code} ${error.outcome}` : error))

const AFTER_COMMIT = {
  result: [2, 3, 8, 9],
  'SEATA_NEEDS_OPERATOR committed': [10, 16, 19],
  'SEATA_ROLLED_BACK rolledBack': [4, 5, 6, 7, 11, 13],
  'SEATA_NEEDS_OPERATOR rolledBack': [12, 14, 17, 20],
  'SEATA_OUTCOME_UNKNOWN unknown': [0, 1, 15, 18, 99]
}

test('every status in the answer to a commit', async (t) => {
  const { api, server, clock } = await scripted(t, { commitTimeout: 50 })
  t.is(Object.values(AFTER_COMMIT).flat().length, Object.keys(GlobalStatus).length + 1)
  for (const [expected, statuses] of Object.entries(AFTER_COMMIT)) {
    for (const globalStatus of statuses) {
      server.script.GlobalCommit = () => ({ globalStatus })
      t.is(await clock.run(summary(api.transaction({}, nothing))), expected, statusName(globalStatus))
    }
  }
  t.deepEqual(server.named('GlobalRollback'), [])
})

test('after a rollback the error of the work is thrown, unless it is stuck or somebody else has committed', async (t) => {
  const { api, server, clock, client } = await scripted(t, { connectTimeout: 50 })
  for (const globalStatus of Object.values(GlobalStatus)) {
    server.script.GlobalRollback = () => ({ globalStatus })
    const isCommit = [2, 3, 8, 9, 10, 16, 19].includes(globalStatus)
    const expected = isCommit
      ? 'SEATA_ALREADY_COMMITTED committed'
      : [12, 14, 17, 20].includes(globalStatus)
        ? 'SEATA_NEEDS_OPERATOR rolledBack'
        : BROKEN
    t.is(await clock.run(summary(api.transaction({}, broken))), expected, statusName(globalStatus))
  }
  t.deepEqual(
    client.lines.filter(({ level }) => level === 'error').map(({ fields }) => fields!.status),
    [12, 14, 17, 20].map(statusName)
  )
  t.deepEqual(server.named('GlobalCommit'), [])
})

test('a commit is repeated until an answer decides', async (t) => {
  const { api, server, clock } = await scripted(t, { requestTimeout: 1_000 })
  const undecided = [
    { globalStatus: GlobalStatus.Begin },
    { globalStatus: GlobalStatus.UnKnown },
    NOT_LEADER,
    { ...NOT_LEADER, globalStatus: GlobalStatus.Finished },
    failed('Unknown', { globalStatus: GlobalStatus.Committing }),
    failed('FailedStore', { globalStatus: GlobalStatus.Finished }),
    failed('FailedStore', { globalStatus: GlobalStatus.CommitRetrying }),
    'silence',
    'hang up'
  ] as const
  server.script.GlobalCommit = inTurn(...undecided, { globalStatus: GlobalStatus.TimeoutRollbacked })
  t.is(await clock.run(summary(api.transaction({}, nothing))), 'SEATA_ROLLED_BACK rolledBack')
  t.is(server.named('GlobalCommit').length, undecided.length + 1)
})

test("Java's TimeoutRollbacking for a repeated commit is checked, because the first one may have succeeded", async (t) => {
  const { api, client, server, clock } = await scripted(t)
  for (const [globalStatus, expected] of [
    [GlobalStatus.CommitRetrying, 'result'],
    [GlobalStatus.TimeoutRollbacked, 'SEATA_ROLLED_BACK rolledBack'],
    [GlobalStatus.Finished, 'SEATA_OUTCOME_UNKNOWN unknown']
  ]) {
    server.script.GlobalCommit = inTurn('hang up', { globalStatus: GlobalStatus.TimeoutRollbacking })
    server.script.GlobalRollback = () => ({ globalStatus })
    t.is(await clock.run(summary(api.transaction({}, nothing))), expected)
  }
  // A caller without state may be repeating its own commit.
  server.script.GlobalRollback = () => ({ globalStatus: GlobalStatus.CommitRetrying })
  t.like(await client.transactions.requests.commit('a:1:2'), { outcome: 'committed' })
})

test('a failed result that reports a failed branch proves the commit', async (t) => {
  const { api, server, clock } = await scripted(t)
  server.script.GlobalCommit = inTurn(failed('Unknown', { globalStatus: GlobalStatus.CommitRetrying }), 'hang up')
  t.is(await clock.run(api.transaction({}, nothing)), 'result')
})

test("a follower's answers, or a server that is gone, end as unknown after commitTimeout", async (t) => {
  const { api, server, clock } = await scripted(t, { commitTimeout: 3_000 })
  server.script.GlobalCommit = () => NOT_LEADER
  for (const work of [nothing, () => server.crash()]) {
    const start = clock.steady()
    const error = await t.throwsAsync(clock.run(api.transaction({}, work as () => void)), { instanceOf: SeataError })
    t.like(error, { code: 'SEATA_OUTCOME_UNKNOWN', cause: { code: 'SEATA_UNAVAILABLE' } })
    t.regex(error.xid!, /^127\.0\.0\.1:\d+:\d+$/)
    t.true(Math.abs(clock.steady() - start - 3_000) < 100)
  }
})

test('a rollback without an answer is still a rollback', async (t) => {
  const { api, server, clock, client } = await scripted(t, { connectTimeout: 100 })
  const work = () => {
    server.crash()
    return broken()
  }
  await t.throwsAsync(clock.run(api.transaction({}, work)), { is: BROKEN })
  t.true(client.lines.some(({ text }) => text.startsWith('a rollback got no answer')))
})

test('a rollback that is lost behind a load balancer is sent again, and its caller does not wait', async (t) => {
  const { api, server, clock } = await scripted(t)
  server.script.GlobalRollback = inTurn('silence', {})
  clock.timer(6_000, () => server.crash())
  await t.throwsAsync(clock.run(api.transaction({ timeout: 600_000 }, broken)), { is: BROKEN })
  await clock.advance(100_000)
  t.deepEqual(server.names, ['GlobalBegin', 'GlobalRollback'])
  server.isUp = true
  await clock.advance(10_000)
  t.deepEqual(server.names, ['GlobalBegin', 'GlobalRollback', 'GlobalRollback'])
})

test('the retries of a rollback count toward maxRequests, and end at the timeout', async (t) => {
  const { api, server, clock, client } = await scripted(t, { maxRequests: 1 })
  server.script.GlobalRollback = () => failed('FailedStore')
  await t.throwsAsync(clock.run(api.transaction({ timeout: 20_000 }, broken)), { is: BROKEN })
  await t.throwsAsync(clock.run(api.transaction({}, nothing)), { message: /maxRequests/ })
  await clock.advance(16_000)
  t.regex(client.lines.at(-1)!.text, /rolls the transaction back at its timeout/)
  t.is(await clock.run(api.transaction({}, nothing)), 'result')
})

test("the rollback at the timeout waits for the coordinator's own deadline", async (t) => {
  const { api, server, clock } = await scripted(t)
  const ended = t.throwsAsync(api.transaction({ timeout: 1_000 }, () => new Promise(nothing)))
  await clock.advance(1_100)
  t.deepEqual(server.names, ['GlobalBegin'])
  await clock.run(ended)
  t.deepEqual(server.names, ['GlobalBegin', 'GlobalRollback'])
})

test('at the timeout it is rolled back, the signal is aborted, and the caller does not wait for the work', async (t) => {
  const { api, server, clock } = await scripted(t)
  let signal!: AbortSignal
  const result = api.transaction({ name: 'slow', timeout: 700 }, (transaction) => {
    signal = transaction.signal
    return forever()
  })
  result.catch(() => {})
  await clock.advance(600)
  t.false(signal.aborted)
  await clock.advance(100)
  t.is(signal.reason.code, 'SEATA_TIMEOUT')
  t.like(await t.throwsAsync(clock.run(result)), { code: 'SEATA_ROLLED_BACK', cause: { code: 'SEATA_TIMEOUT' } })
  t.like(server.named('GlobalBegin')[0], { timeout: 700, transactionName: 'slow' })
  t.deepEqual(server.names, ['GlobalBegin', 'GlobalRollback'])
})

test('the time for which a begin has waited does not count against the timeout', async (t) => {
  const { api, server, clock } = await scripted(t)
  server.script.GlobalBegin = () => {
    clock.skip(750)
    return { xid: 'a:1:2' }
  }
  await api.transaction({ timeout: 3_000 }, () => clock.skip(2_800))
  t.deepEqual(server.names, ['GlobalBegin', 'GlobalCommit'])
})

test('work that blocks beyond the timeout is not committed', async (t) => {
  const { api, server, clock } = await scripted(t)
  const result = api.transaction({ timeout: 700 }, () => clock.skip(700))
  t.like(await t.throwsAsync(clock.run(result)), { code: 'SEATA_ROLLED_BACK', cause: { code: 'SEATA_TIMEOUT' } })
  t.deepEqual(server.names, ['GlobalBegin', 'GlobalRollback'])
})

test('an AbortSignal rolls back before and during the work, but not during the commit', async (t) => {
  const { api, server, clock } = await scripted(t)
  const rolledBack = { code: 'SEATA_ROLLED_BACK', cause: BROKEN }
  t.like(await t.throwsAsync(api.transaction({ signal: AbortSignal.abort(BROKEN) }, () => t.fail())), rolledBack)
  t.deepEqual(server.names, [])

  const [atBegin, inWork, atCommit] = [new AbortController(), new AbortController(), new AbortController()]
  const begun = api.transaction({ signal: atBegin.signal }, () => t.fail())
  atBegin.abort(BROKEN)
  t.like(await t.throwsAsync(begun), rolledBack)
  t.like(await t.throwsAsync(api.transaction({ signal: inWork.signal }, () => inWork.abort(BROKEN))), rolledBack)
  server.script.GlobalCommit = () => {
    atCommit.abort()
    return {}
  }
  t.is(await clock.run(api.transaction({ signal: atCommit.signal }, nothing)), 'result')
  const ends = server.names.filter((name) => name !== 'GlobalBegin')
  t.deepEqual(ends, ['GlobalRollback', 'GlobalRollback', 'GlobalCommit'])
})

test('an AbortSignal ends the wait for a begin', async (t) => {
  const { api, server, clock } = await scripted(t)
  server.script.GlobalBegin = () => 'silence'
  const controller = new AbortController()
  const waiting = api.transaction({ signal: controller.signal }, () => t.fail())
  controller.abort(BROKEN)
  t.is(await clock.run(summary(waiting)), 'SEATA_ROLLED_BACK rolledBack')
})

test('rollback-only keeps its first cause', async (t) => {
  const { api, server } = await scripted(t)
  const result = api.transaction({}, (transaction) => {
    transaction.setRollbackOnly(BROKEN)
    transaction.setRollbackOnly(new Error('later'))
  })
  t.like(await t.throwsAsync(result), { code: 'SEATA_ROLLED_BACK', cause: BROKEN })
  t.deepEqual(server.names, ['GlobalBegin', 'GlobalRollback'])
})

test('an error after an early commit is not taken for a rollback', async (t) => {
  const { api, server } = await scripted(t)
  const work = (transaction: { commit(): Promise<void> }) => transaction.commit().finally(broken)
  const error = await t.throwsAsync(api.transaction({}, work))
  t.like(error, { code: 'SEATA_ALREADY_COMMITTED', outcome: 'committed', cause: BROKEN })
  server.script.GlobalCommit = () => ({ globalStatus: GlobalStatus.Finished })
  t.is(await summary(api.transaction({}, work)), 'SEATA_OUTCOME_UNKNOWN unknown')
  // A failed commit that the work ignores.
  t.is(
    await summary(api.transaction({}, (transaction) => transaction.commit().catch(nothing))),
    'SEATA_OUTCOME_UNKNOWN unknown'
  )
  t.is(server.named('GlobalCommit').length, 3)
})

test('the commit waits for tracked work, which can still prevent it, and so can the timeout', async (t) => {
  const { client, server, clock } = await scripted(t)
  for (const [ending, expected] of [
    ['succeeds', 'GlobalCommit'],
    ['fails', 'GlobalRollback'],
    ['hangs', 'GlobalRollback']
  ]) {
    const transaction = (await client.transactions.open({ timeout: 1_000 }))!
    const branch = Promise.withResolvers<void>()
    void transaction.track(() => branch.promise)
    const completed = summary(transaction.complete())
    await clock.advance(100)
    t.is(server.names.at(-1), 'GlobalBegin')
    if (ending === 'fails') transaction.setRollbackOnly()
    if (ending !== 'hangs') branch.resolve()
    await clock.run(completed)
    t.is(server.names.at(-1), expected)
    t.is(await transaction.rollback(), expected === 'GlobalCommit' ? 'committed' : 'rolledBack')
  }
  t.is(server.names.length, 6)
})

test('a begin is repeated without an answer, and a refused one runs no work', async (t) => {
  const { api, server, clock } = await scripted(t)
  server.script.GlobalBegin = inTurn('hang up', NOT_LEADER, {}, failed('BeginFailed'), { xid: "x'; drop table" })
  t.is(await clock.run(api.transaction({}, nothing)), 'result')
  for (const message of [/failed with BeginFailed/, /XID is not valid/])
    await t.throwsAsync(clock.run(api.transaction({}, () => t.fail())), { code: 'SEATA_UNAVAILABLE', message })
})

test('a rollback that the coordinator has begun by itself is followed to its result', async (t) => {
  const { api, server, clock } = await scripted(t)
  const running = { globalStatus: GlobalStatus.TimeoutRollbacking }
  server.script.GlobalCommit = () => running
  for (const [globalStatus, expected] of [
    [GlobalStatus.TimeoutRollbackFailed, { code: 'SEATA_NEEDS_OPERATOR' }],
    [GlobalStatus.TimeoutRollbackRetrying, { code: 'SEATA_ROLLED_BACK', isPending: true }],
    [GlobalStatus.Finished, { code: 'SEATA_ROLLED_BACK', isPending: undefined }]
  ] as const) {
    server.script.GlobalStatus = inTurn(running, { globalStatus })
    t.like(await t.throwsAsync(clock.run(api.transaction({}, nothing))), expected)
  }
})

test('the caller waits for a rollback only until a second after the timeout', async (t) => {
  const { api, server, clock } = await scripted(t)
  server.script.GlobalRollback = () => 'silence'
  const start = clock.steady()
  const error = await t.throwsAsync(clock.run(api.transaction({ timeout: 700 }, forever)))
  t.like(error, { code: 'SEATA_ROLLED_BACK', isPending: true, cause: { code: 'SEATA_TIMEOUT' } })
  t.true(Math.abs(clock.steady() - start - 1_700) < 50)
})

test('a joined action without a fence reports its failure through an outage of the store', async (t) => {
  const { api, server, clock, client } = await scripted(t)
  const action = api.tcc('stock', { fence: false, prepare: broken, commit: nothing, rollback: nothing })
  const fails = () => t.throwsAsync(clock.run(api.join(`${server.address}:1`, () => action())), { is: BROKEN })
  const stored: string[] = []
  let backAt = clock.steady() + 20_000
  server.script.BranchReport = ({ applicationData }) => {
    if (clock.steady() < backAt) return failed('FailedStore')
    stored.push(applicationData)
    return {}
  }
  await fails()
  t.regex(stored.join(), /failed/)
  backAt += 60_000
  await fails()
  t.like(client.lines.at(-1), { level: 'warn', text: 'the progress of a branch could not be reported' })
})

test("late work does not take Committing for a commit, which Seata's server may not have stored yet", async (t) => {
  const { client, server, clock } = await scripted(t)
  const statuses = [GlobalStatus.Begin, GlobalStatus.Committing, GlobalStatus.TimeoutRollbacking]
  server.script.GlobalStatus = () => ({ globalStatus: statuses.shift()! })
  t.is(
    await clock.run((client.transactions.requests as Requests).awaitOutcome('127.0.0.1:1:1', () => true)),
    'rolledBack'
  )
})
