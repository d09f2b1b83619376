// Requests of TMs: begin, commit, rollback, status, timeouts, and the outcome of ended transactions.
import test from 'ava'
import { XID_TAKEN } from '../../../../tc-core/core/transactions/tm.ts'
import { BranchStatus, BranchType, GlobalStatus, MAY_BE_LATE } from '../../../../tc-core/wire/messages/codes.ts'
import { GlobalBegin, GlobalRollback } from '../../../../tc-core/wire/messages/index.ts'
import { clientOf, Harness } from '../harness.ts'

test('begin answers the proposed xid once it is in the log, and the session is there', (t) => {
  const h = new Harness()
  const answer = h.request({ type: 1, timeout: 60_000, transactionName: 'create-order' })!
  t.is(answer.resultCode, 1)
  t.is(answer.release, 'confirmed')
  t.is(h.outcome(answer.xid!), GlobalStatus.Begin)
  const session = h.state.sessions.get(answer.xid!)!
  t.is(session.transactionName, 'create-order')
  t.is(session.applicationId, 'app')
  t.is(session.beginTime, h.now)
  t.true(h.agrees)
})

test('begin with an xid that lives, or lived lately, is refused so that the gateway proposes another', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const again = { client: h.client, message: { type: 1, timeout: 1, transactionName: '' }, proposed: xid }
  t.deepEqual(
    h.step({ kind: 'request', request: again }).map((a) => a.type),
    [XID_TAKEN.type]
  )
  h.commit(xid)
  t.deepEqual(
    h.step({ kind: 'request', request: again }).map((a) => a.type),
    [XID_TAKEN.type]
  )
})

test('a transaction without branches commits and rolls back in one record', (t) => {
  const h = new Harness()
  const committed = h.begin()
  t.is(h.commit(committed)!.globalStatus, GlobalStatus.Committed)
  const rolledBack = h.begin()
  t.is(h.rollback(rolledBack)!.globalStatus, GlobalStatus.Rollbacked)
  t.true(h.atRest)
  t.true(h.agrees)
})

test('a retried commit or rollback of an ended transaction gets the true outcome, not Finished', (t) => {
  const h = new Harness()
  const committed = h.begin()
  h.commit(committed)
  const rolledBack = h.begin()
  h.rollback(rolledBack)
  for (const _ of [1, 2]) {
    t.is(h.commit(committed)!.globalStatus, GlobalStatus.Committed)
    t.is(h.rollback(rolledBack)!.globalStatus, GlobalStatus.Rollbacked)
    t.is(h.rollback(committed)!.globalStatus, GlobalStatus.Committed)
    t.is(h.commit(rolledBack)!.globalStatus, GlobalStatus.TimeoutRollbacked, 'a TM takes Rollbacked for a success')
    t.is(h.outcome(committed), GlobalStatus.Committed)
    h.restart()
  }
})

test('the status of what has ended is Finished, for which clients wait; a repeated commit or rollback gets the outcome', (t) => {
  const h = new Harness()
  const rolledBack = h.begin()
  h.tcc(rolledBack)
  h.rollback(rolledBack)
  t.is(h.status(rolledBack), GlobalStatus.Rollbacking)
  h.answer(BranchStatus.PhaseTwo_RollbackFailed_Retryable)
  t.is(h.status(rolledBack), GlobalStatus.RollbackRetrying)
  t.is(h.commit(rolledBack)!.globalStatus, GlobalStatus.TimeoutRollbacking, 'a TM takes the true status for a success')
  h.pass(1000)
  h.answer(BranchStatus.PhaseTwo_Rollbacked)
  t.is(h.status(rolledBack), GlobalStatus.Finished)
  t.is(h.rollback(rolledBack)!.globalStatus, GlobalStatus.Rollbacked)
  t.is(h.commit(rolledBack)!.globalStatus, GlobalStatus.TimeoutRollbacked, 'a TM takes Rollbacked for a success')
})

test('an xid that never was is Finished, and a report on it echoes what was asked', (t) => {
  const h = new Harness()
  for (const xid of ['127.0.0.1:8091:999999', 'nonsense', 'a:b:c', '::', '1:2:99999999999999999999999']) {
    t.is(h.commit(xid)!.globalStatus, GlobalStatus.Finished, xid)
    t.is(h.rollback(xid)!.globalStatus, GlobalStatus.Finished, xid)
    t.is(h.outcome(xid), GlobalStatus.Finished, xid)
    t.is(h.globalReport(xid, GlobalStatus.Committed), GlobalStatus.Committed, xid)
  }
})

test('the status of an empty xid fails, and the status says that nothing is known', (t) => {
  const h = new Harness()
  const answer = h.request({ type: 15, xid: '', extraData: '' })!
  t.is(answer.resultCode, 0)
  t.is(answer.globalStatus, GlobalStatus.UnKnown)
})

test('a transaction times out at its deadline and rolls back; its outcome says so', (t) => {
  const h = new Harness()
  const xid = h.begin(1000)
  h.pass(1000)
  t.is(h.outcome(xid), GlobalStatus.Begin)
  h.pass(1)
  t.is(h.outcome(xid), GlobalStatus.TimeoutRollbacked)
  t.is(h.commit(xid)!.globalStatus, GlobalStatus.TimeoutRollbacked)
  t.true(h.notes.some((note) => note.includes('is timeout and will be rollback')))
  t.true(h.agrees)
})

test("timeouts of zero and below give a second, as on Seata's server, which looks once a second", (t) => {
  const h = new Harness()
  const xids = [h.begin(0), h.begin(-1)]
  const committed = h.begin(0)
  h.tcc(committed)
  h.pass(1000)
  for (const xid of xids) t.is(h.outcome(xid), GlobalStatus.Begin)
  t.is(h.commit(committed), undefined)
  t.is(h.calls[0]!.kind, 'commit')
  h.pass(1)
  for (const xid of xids) t.is(h.outcome(xid), GlobalStatus.TimeoutRollbacked)
})

test('a commit past the deadline is answered TimeoutRollbacking and decides the rollback for good', (t) => {
  const h = new Harness()
  const xid = h.begin(1000)
  h.tcc(xid)
  h.now += 1001
  t.is(h.commit(xid)!.globalStatus, GlobalStatus.TimeoutRollbacking)
  t.is(h.calls[0]?.kind, 'rollback')
  h.now -= 500
  t.is(h.commit(xid)!.globalStatus, GlobalStatus.TimeoutRollbacking)
  h.answer(BranchStatus.PhaseTwo_Rollbacked)
  t.is(h.outcome(xid), GlobalStatus.TimeoutRollbacked)
  t.true(h.agrees)
})

test('a repeated commit of a transaction whose AT branches are still owed is Committed, even past its timeout', (t) => {
  const h = new Harness()
  const xid = h.begin(1000)
  h.at(xid, 't:1')
  t.is(h.commit(xid)!.globalStatus, GlobalStatus.Committed)
  h.now += 5000
  t.is(h.commit(xid)!.globalStatus, GlobalStatus.Committed)
  t.is(h.rollback(xid)!.globalStatus, GlobalStatus.AsyncCommitting)
  t.is(h.outcome(xid), GlobalStatus.AsyncCommitting)
})

test('a deadline survives a restart: it is absolute', (t) => {
  const h = new Harness()
  const xid = h.begin(10_000)
  h.pass(9_000)
  h.restart()
  t.is(h.outcome(xid), GlobalStatus.Begin)
  h.pass(1_001)
  t.is(h.outcome(xid), GlobalStatus.TimeoutRollbacked)
})

test('a transaction that a clock an hour ahead has begun is over one timeout after the next leader takes up', (t) => {
  const h = new Harness()
  h.now += 3_600_000
  const xid = h.begin(10_000)
  h.at(xid, 't:1')
  h.now -= 3_600_000
  h.restart()
  h.pass(10_000)
  t.is(h.outcome(xid), GlobalStatus.Begin)
  h.pass(1)
  t.is(h.outcome(xid), GlobalStatus.TimeoutRollbacking)
})

test('limit: transactions of a fragment; one more begin is refused with BeginFailed and the next is taken when one has ended', (t) => {
  const h = new Harness({ limits: { maxTransactions: 2 } })
  const first = h.begin()
  h.begin()
  const refused = h.request({ type: 1, timeout: 1000, transactionName: 'x' })!
  t.is(refused.resultCode, 0)
  t.is(refused.transactionExceptionCode, 1)
  t.regex(refused.msg!, /^TransactionException\[.*2 transactions/)
  h.commit(first)
  t.is(h.request({ type: 1, timeout: 1000, transactionName: 'x' })!.resultCode, 1)
})

test('limit: names; a long transaction name is cut, a long application id is refused, both counted in bytes', (t) => {
  const h = new Harness({ limits: { maxNameBytes: 20 } })
  const nameOf = (transactionName: string) => h.state.sessions.get(h.begin(1000, transactionName))!.transactionName
  t.is(nameOf('x'.repeat(20)), 'x'.repeat(20))
  t.is(nameOf('x'.repeat(21)), 'x'.repeat(20))
  t.is(nameOf('ä'.repeat(10)), 'ä'.repeat(10))
  // Not within a character of two, three or four bytes. The last kind is two characters in JavaScript.
  t.is(nameOf(`x${'ä'.repeat(10)}`), `x${'ä'.repeat(9)}`)
  t.is(nameOf('事'.repeat(7)), '事'.repeat(6))
  t.is(nameOf(`xx${'🐘'.repeat(5)}`), `xx${'🐘'.repeat(4)}`)
  const begin = (application: string) =>
    h.request({ type: 1, timeout: 1, transactionName: 'x' }, clientOf('2.0.0', application))!
  t.is(begin('a'.repeat(20)).resultCode, 1)
  t.regex(begin('an-application-name-too-long').msg!, /applicationId of 28 bytes is above the limit of 20/)
})

test('limit: remembered outcomes; at least half of the limit, the youngest, are kept', (t) => {
  const h = new Harness({ limits: { maxOutcomes: 10 } })
  const xids = Array.from({ length: 30 }, () => h.begin())
  for (const xid of xids) h.commit(xid)
  t.true(h.state.outcomes.size <= 10)
  for (const xid of xids.slice(-5)) t.is(h.outcome(xid), GlobalStatus.Committed)
  t.is(h.outcome(xids[0]!), GlobalStatus.Finished)
  h.restart()
  for (const xid of xids.slice(-5)) t.is(h.outcome(xid), GlobalStatus.Committed)
})

test('statuses that a client cannot decode come as the nearest it can', (t) => {
  const h = new Harness({ maxCommitRetryTimeout: 1000 })
  const xid = h.begin(60_000)
  h.tcc(xid)
  h.commit(xid)
  h.answer(BranchStatus.PhaseTwo_CommitFailed_Retryable)
  h.pass(1001)
  h.answer(BranchStatus.PhaseTwo_CommitFailed_Retryable)
  h.pass(2000)
  const status = (version: string) => h.request({ type: 15, xid, extraData: '' }, clientOf(version))!.globalStatus
  t.is(status('2.6.0'), GlobalStatus.CommitRetryTimeout)
  t.is(status('1.4.2'), GlobalStatus.CommitRetrying)
  t.is(status(''), GlobalStatus.CommitRetrying)
})

test('a failed commit tells a Java TM that the outcome is open, other failures that nothing is known', (t) => {
  const h = new Harness()
  t.is(h.register('1:1:77', BranchType.AT).transactionExceptionCode, 10)
  t.regex(
    h.register('1:1:77', BranchType.AT).msg!,
    /^TransactionException\[Could not found global transaction xid = 1:1:77, may be has finished.\]$/
  )
})

test('a rollback that may stand for a commit is a timeout from 1.5 s before the deadline, also when repeated', (t) => {
  const h = new Harness()
  for (const [timeout, extraData, transactionName, isTimeout] of [
    [1_501, MAY_BE_LATE, 'order', false],
    [1_500, MAY_BE_LATE, 'order', true],
    [1_500, '', 'order', false],
    [1_500, MAY_BE_LATE, '$Saga_order', false]
  ] as const) {
    const xid = h.request({ type: GlobalBegin.code, timeout, transactionName })!.xid!
    const send = () => h.request({ type: GlobalRollback.code, xid, extraData })?.globalStatus
    t.is(send() === GlobalStatus.TimeoutRollbacking, isTimeout)
    t.is(send() === GlobalStatus.TimeoutRollbacked, isTimeout)
  }
  t.true(h.agrees)
})

const rollBackAsGo = (h: Harness, xid: string) =>
  h.request({ type: GlobalRollback.code, xid, extraData: MAY_BE_LATE })?.globalStatus

test("after an operator's rollback, one of seata-go is late only near the deadline", (t) => {
  const h = new Harness()
  const xids = [h.begin(5_000), h.begin(5_000)]
  h.tcc(xids[0]!)
  for (const xid of xids) h.act('rollback', xid)
  h.pass(3_499)
  for (const xid of xids) t.is(rollBackAsGo(h, xid), GlobalStatus.Rollbacking)
  h.pass(1)
  t.is(rollBackAsGo(h, xids[0]!), GlobalStatus.TimeoutRollbacking)
  t.is(rollBackAsGo(h, xids[1]!), GlobalStatus.TimeoutRollbacked)
})

test('a pause does not hide a timeout from seata-go', (t) => {
  const h = new Harness()
  const [ended, paused] = [h.begin(5_000), h.begin(6_000)]
  for (const xid of [ended, paused]) h.tcc(xid)
  h.pass(5_001)
  h.act('pause', ended)
  h.answer(BranchStatus.PhaseTwo_Rollbacked)
  t.is(h.outcome(ended), GlobalStatus.Rollbacked)
  t.is(rollBackAsGo(h, ended), GlobalStatus.TimeoutRollbacking)
  h.pass(1_000)
  h.act('pause', paused)
  h.restart()
  t.is(rollBackAsGo(h, paused), GlobalStatus.TimeoutRollbacking)
})

test('a rollback of seata-go shortly before the deadline keeps its cause', (t) => {
  const h = new Harness()
  const xid = h.begin(1_000)
  h.tcc(xid)
  rollBackAsGo(h, xid)
  t.like(h.state.live(xid), { status: GlobalStatus.TimeoutRollbacking, notes: { cause: { kind: 'requested' } } })
})
