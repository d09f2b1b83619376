// Operators pause, resume and retry phase two: which RMs are called then, and what becomes of calls that were sent before.
import test from 'ava'
import { NodeMetrics } from '../../../../tc-core/replica/common/metrics.ts'
import { BranchStatus, BranchType, GlobalStatus, statusName } from '../../../../tc-core/wire/messages/codes.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { Harness } from '../harness.ts'

const {
  PhaseOne_Failed,
  PhaseTwo_Committed,
  PhaseTwo_CommitFailed_Unretryable,
  PhaseTwo_Rollbacked,
  PhaseTwo_RollbackFailed_Retryable
} = BranchStatus

const TIMEOUT = 15_000
const HOUR = 3_600_000

test('pause: nobody is called, whatever happens, and what RMs were told before counts', (t) => {
  const h = new Harness({ maxRollbackRetryTimeout: 60_000 })
  const xid = h.begin()
  for (const resource of ['a', 'b', 'c']) h.tcc(xid, resource)
  t.is(h.rollback(xid), undefined)
  h.act('pause', xid)
  t.is(h.late[0]!.globalStatus, GlobalStatus.StopRollbackOrRollbackRetry, 'the TM need not wait')
  h.pass(TIMEOUT * 10)
  h.answer(PhaseTwo_Rollbacked)
  const nothing = (what: string) => {
    h.pass(HOUR)
    t.deepEqual(h.calls, [], what)
    t.is(h.outcome(xid), GlobalStatus.StopRollbackOrRollbackRetry, what)
    t.is(h.state.sessions.get(xid)!.branches.length, 2)
  }
  nothing('after a late answer')
  h.step({ kind: 'resources', resourceIds: ['a', 'b', 'c'] })
  nothing('when RMs register')
  h.rollback(xid)
  t.is(h.commit(xid)!.globalStatus, GlobalStatus.TimeoutRollbacking, 'no TM takes it for a success')
  nothing('when TMs ask again')
  h.restart()
  nothing('under a new leader')
  h.act('resume', xid)
  t.is(h.calls[0]!.resourceId, 'b', 'although the time for retries is over')
  h.answer(PhaseTwo_Rollbacked)
  h.answer(PhaseTwo_Rollbacked)
  t.true(h.atRest)
  t.true(h.agrees)
})

slowTest('pause: a call that waits behind others never leaves', (t) => {
  const h = new Harness()
  const xids = Array.from({ length: 513 }, () => {
    const xid = h.begin()
    h.tcc(xid)
    h.rollback(xid)
    return xid
  })
  t.is(h.calls.length, 512)
  const last = xids.at(-1)!
  t.is(h.plan('mark', last, { outcome: 'rolled-back' }).refused!.code, 'busy')
  h.act('pause', last)
  while (h.calls.length > 0) h.answer(PhaseTwo_Rollbacked)
  t.is(h.outcome(last), GlobalStatus.StopRollbackOrRollbackRetry)
  h.act('mark', last, { outcome: 'rolled-back' })
  t.true(h.atRest)
})

test('pause: when the last RM answers, the transaction ends; a refusal for good is kept for later', (t) => {
  const h = new Harness()
  const [one, two] = [h.begin(), h.begin()]
  for (const xid of [one, two]) {
    h.tcc(xid)
    h.commit(xid)
    h.act('pause', xid)
  }
  h.answer(PhaseTwo_Committed)
  t.is(h.outcome(one), GlobalStatus.Committed)
  h.answer(PhaseTwo_CommitFailed_Unretryable)
  t.is(h.outcome(two), GlobalStatus.StopCommitOrCommitRetry)
  t.is(h.state.sessions.get(two)!.branches[0]!.status, PhaseTwo_CommitFailed_Unretryable)
  t.deepEqual(h.calls, [])
})

test('what was given up ends when the last RM answers late, also beside a branch that failed by itself', (t) => {
  for (const kind of ['commit', 'rollback'] as const) {
    const h = new Harness({ maxCommitRetryTimeout: 20_000, maxRollbackRetryTimeout: 20_000 })
    const xid = h.begin()
    const failed = h.at(xid, 't:1')
    h.report(xid, failed, PhaseOne_Failed)
    h.tcc(xid)
    h[kind](xid)
    h.pass(HOUR)
    t.regex(statusName(h.outcome(xid)), /RetryTimeout/)
    h.answer(kind === 'commit' ? PhaseTwo_Committed : PhaseTwo_Rollbacked)
    t.true(h.atRest, kind)
  }
})

test('a saga that is paused stays so when its engine reports, in the direction that the engine took', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.register(xid, BranchType.SAGA)
  h.tcc(xid)
  h.commit(xid)
  h.act('pause', xid)
  h.globalReport(xid, GlobalStatus.RollbackRetrying)
  t.is(h.outcome(xid), GlobalStatus.StopRollbackOrRollbackRetry)
  h.calls.length = 0
  h.globalReport(xid, GlobalStatus.Rollbacked)
  h.pass(HOUR)
  t.deepEqual(h.calls, [], 'a branch of another mode waits as well')
  h.act('resume', xid)
  h.answer(PhaseTwo_Rollbacked)
  t.is(h.outcome(xid), GlobalStatus.Rollbacked)
  t.true(h.atRest)
  t.true(h.agrees)
})

test('an RM that may be at work is not called by a retry, also if the transaction was given up meanwhile; its work counts', (t) => {
  const h = new Harness({ maxRollbackRetryTimeout: 20_000 })
  const xid = h.begin()
  h.tcc(xid, 'a')
  h.tcc(xid, 'b')
  h.rollback(xid)
  t.is(h.act('retry', xid).refused!.code, 'busy')
  h.pass(TIMEOUT + 1)
  t.regex(h.act('retry', xid).refused!.text, /called again in 45 s/)
  h.pass(10_000)
  t.is(h.outcome(xid), GlobalStatus.RollbackRetryTimeout)
  t.is(h.act('retry', xid).refused!.code, 'busy')
  t.is(h.calls.length, 1)
  h.answer(PhaseTwo_Rollbacked)
  t.is(h.state.sessions.get(xid)!.branches.length, 1)
  t.is(h.outcome(xid), GlobalStatus.RollbackRetryTimeout, 'the other branch needs a person')
  t.deepEqual(h.calls, [])
  h.act('retry', xid)
  h.answer(PhaseTwo_Rollbacked)
  t.is(h.outcome(xid), GlobalStatus.Rollbacked)
  t.true(h.atRest)
})

test('pause: a transaction that waits for an RM is not called when it registers', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.tcc(xid)
  h.commit(xid)
  h.fail('not-connected')
  h.act('pause', xid)
  h.step({ kind: 'resources', resourceIds: ['r'] })
  h.pass(HOUR)
  t.deepEqual(h.calls, [])
  h.act('resume', xid)
  h.answer(PhaseTwo_Committed)
  t.true(h.atRest)
})

test('resume: an RM that may be at work is called when it had time enough, and only then is the rollback given up', (t) => {
  const h = new Harness({ maxRollbackRetryTimeout: 20_000 })
  const xid = h.begin()
  h.tcc(xid)
  h.rollback(xid)
  h.pass(TIMEOUT + 1)
  h.act('pause', xid)
  h.calls.length = 0
  h.pass(10_000)
  h.act('resume', xid)
  h.pass(30_000)
  t.deepEqual(h.calls, [])
  t.is(h.outcome(xid), GlobalStatus.RollbackRetrying)
  h.pass(10_000)
  t.is(h.calls.length, 1)
  h.answer(PhaseTwo_RollbackFailed_Retryable)
  h.pass(2000)
  t.is(h.outcome(xid), GlobalStatus.RollbackRetryTimeout)
})

test('a saga that was given up stays so when its engine answers late that it is not done; when it is done, the saga ends', (t) => {
  const h = new Harness({ maxRollbackRetryTimeout: 20_000 })
  const xids = [h.begin(), h.begin(), h.begin()]
  for (const xid of xids) {
    h.register(xid, BranchType.SAGA)
    h.rollback(xid)
  }
  h.pass(HOUR)
  const calls = h.calls.splice(0, 3)
  const late = (n: number, branchStatus: number) => h.step({ kind: 'answered', call: calls[n]!.id, branchStatus })
  late(0, PhaseTwo_RollbackFailed_Retryable)
  t.is(h.outcome(xids[0]!), GlobalStatus.RollbackRetryTimeout)
  late(1, PhaseTwo_Rollbacked)
  late(2, PhaseTwo_Committed)
  t.is(h.outcome(xids[2]!), GlobalStatus.RollbackRetryTimeout, 'the end of a commit is no end of a rollback')
  h.pass(HOUR)
  t.deepEqual(h.calls, [])
  t.is(h.outcome(xids[0]!), GlobalStatus.RollbackRetryTimeout)
  t.is(h.outcome(xids[1]!), GlobalStatus.Rollbacked)
})

test('mark: while another branch is being called, phase two goes on, and the TM hears of its end', (t) => {
  for (const kind of ['commit', 'rollback'] as const) {
    const h = new Harness()
    const xid = h.begin()
    const [first, , last] = ['a', 'b', 'c'].map((resource) => String(h.tcc(xid, resource)))
    h[kind](xid)
    const outcome = kind === 'commit' ? 'committed' : 'rolled-back'
    const done = kind === 'commit' ? PhaseTwo_Committed : PhaseTwo_Rollbacked
    const plan = h.act('mark', xid, { outcome, branch: kind === 'commit' ? last! : first! })
    t.is(plan.status.after, plan.status.before)
    t.is(h.calls.length, 1)
    h.answer(done)
    const [answer] = h.answer(done)
    t.is(answer?.globalStatus, kind === 'commit' ? GlobalStatus.Committed : GlobalStatus.Rollbacked)
    t.true(h.atRest)
  }
})

test('a commit is counted as committed once, however often an operator stops and continues it', (t) => {
  const h = new Harness()
  const figures = new NodeMetrics()
  const { fragment } = h
  const step = fragment.step.bind(fragment)
  fragment.step = (now, input, out) => {
    step(now, input, out)
    figures.stepped(out, h.state, now)
  }
  const counted = (status: string) => {
    const families = figures.families('n', () => [])
    const samples = families.find(({ name }) => name === 'seata_transaction')!.samples()
    return samples.find(({ labels }) => labels.meter === 'counter' && labels.status === status)?.value ?? 0
  }
  const xids = [h.begin(), h.begin()]
  for (const xid of xids) {
    h.at(xid, `t:${xid}`)
    h.commit(xid)
    for (const action of ['pause', 'resume', 'pause'] as const) t.is(h.act(action, xid).refused, null)
  }
  h.act('resume', xids[0]!)
  h.answer(PhaseTwo_Committed)
  h.pass(TIMEOUT)
  t.is(h.act('mark', xids[1]!, { outcome: 'committed' }).refused, null)
  t.true(h.atRest)
  t.deepEqual([counted('committed'), counted('AfterCommitted')], [2, 2])
})
