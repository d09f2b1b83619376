// RMs that answer after the timeout, or by a report. Their work counts once, whenever it is known, and they are not called twice at a time.
// An RM that lost the call is called again.
import test from 'ava'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { Harness } from '../harness.ts'

const {
  PhaseTwo_Committed,
  PhaseTwo_CommitFailed_Retryable,
  PhaseTwo_CommitFailed_Unretryable,
  PhaseTwo_Rollbacked,
  PhaseTwo_RollbackFailed_Retryable,
  PhaseOne_Done
} = BranchStatus

const TIMEOUT = 15_000

function late(h: Harness, call: { id: number }, branchStatus: number) {
  return h.step({ kind: 'answered', call: call.id, branchStatus })
}

for (const [kind, done, ended] of [
  ['commit', PhaseTwo_Committed, GlobalStatus.Committed],
  ['rollback', PhaseTwo_Rollbacked, GlobalStatus.Rollbacked]
] as const) {
  test(`${kind}: an answer after the call's time ends the branch, and the RM is not called meanwhile`, (t) => {
    const h = new Harness()
    const xid = h.begin()
    h.tcc(xid, 'a')
    // A rollback stops at this branch; a commit would continue.
    if (kind === 'rollback') h.tcc(xid, 'b')
    h[kind](xid)
    h.pass(TIMEOUT)
    const [call] = h.calls.splice(0)
    h.pass(TIMEOUT)
    t.deepEqual(h.calls, [])
    late(h, call!, done)
    // It counts once.
    late(h, call!, done)
    if (kind === 'rollback') {
      t.is(h.calls.length, 1, 'the next branch has its turn at once')
      t.is(h.state.sessions.get(xid)!.branches.length, 1)
      h.answer(done)
    }
    t.is(h.outcome(xid), ended)
    t.true(h.atRest)
    t.true(h.agrees)
  })
}

test('AT: late answers of branches that were called at once, in any order', (t) => {
  const h = new Harness()
  const xid = h.begin()
  for (const resource of ['a', 'b', 'c']) h.at(xid, `t:${resource}`, resource)
  h.commit(xid)
  h.pass(TIMEOUT + 1000)
  const [a, b, c] = h.calls.splice(0)
  for (const call of [c!, a!]) late(h, call, PhaseTwo_Committed)
  t.deepEqual(
    h.state.sessions.get(xid)!.branches.map(({ resourceId }) => resourceId),
    ['b']
  )
  late(h, b!, PhaseTwo_Committed)
  t.is(h.outcome(xid), GlobalStatus.Committed)
  t.true(h.atRest)
  t.true(h.agrees)
})

test('a late answer comes while another branch is being called', (t) => {
  const h = new Harness()
  const xid = h.begin()
  for (const resource of ['a', 'b', 'c']) h.tcc(xid, resource)
  h.commit(xid)
  h.pass(TIMEOUT + 1000)
  t.deepEqual(
    h.calls.map(({ resourceId }) => resourceId),
    ['a', 'b']
  )
  late(h, h.calls.shift()!, PhaseTwo_Committed)
  h.answer(PhaseTwo_Committed)
  t.deepEqual(
    h.calls.map(({ resourceId }) => resourceId),
    ['c']
  )
  h.answer(PhaseTwo_Committed)
  t.is(h.outcome(xid), GlobalStatus.Committed)
  t.true(h.atRest)
  t.true(h.agrees)
})

test('an RM that never answers is called again, each time after a longer wait, and either answer ends the branch', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.tcc(xid)
  h.commit(xid)
  const called: number[] = []
  const first = h.calls[0]!
  const begin = h.now
  for (let n = 0; n < 600; n++) {
    called.push(...h.calls.splice(0).map(() => (h.now - begin) / 1000))
    h.pass(1000)
  }
  t.deepEqual(called, [0, 60, 180, 420])
  late(h, first, PhaseTwo_Committed)
  t.is(h.outcome(xid), GlobalStatus.Committed)
  t.true(h.atRest)
})

test('an RM whose connection breaks after the time of its call is called again soon', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.tcc(xid)
  h.rollback(xid)
  h.pass(TIMEOUT + 5000)
  t.is(h.calls.length, 1)
  h.fail('no-answer')
  h.pass(1000)
  t.is(h.calls.length, 1)
  t.is(h.answer(PhaseTwo_Rollbacked).length, 0)
  t.true(h.atRest)
})

test('late refusals: the branch is called again soon, or the transaction waits for a person', (t) => {
  const h = new Harness()
  const [retried, failed] = [h.begin(), h.begin()]
  for (const xid of [retried, failed]) {
    h.tcc(xid)
    h.commit(xid)
  }
  h.pass(TIMEOUT)
  const [first, second] = h.calls.splice(0)
  late(h, first!, PhaseTwo_CommitFailed_Retryable)
  h.pass(1000)
  t.is(h.calls.length, 1)
  h.answer(PhaseTwo_Committed)
  t.is(h.outcome(retried), GlobalStatus.Committed)
  late(h, second!, PhaseTwo_CommitFailed_Unretryable)
  t.is(h.outcome(failed), GlobalStatus.CommitFailed)
  t.true(h.agrees)
})

test('a saga that answers late: its word counts, and the engine is not called beside its own work', (t) => {
  const h = new Harness()
  const xid = h.begin(60_000, '$Saga_order')
  h.register(xid, BranchType.SAGA)
  h.commit(xid)
  t.is(h.pass(TIMEOUT)[0]!.globalStatus, GlobalStatus.CommitRetrying)
  const [call] = h.calls.splice(0)
  h.pass(TIMEOUT)
  t.is(h.calls.length, 0)
  late(h, call!, PhaseTwo_Committed)
  t.is(h.outcome(xid), GlobalStatus.Committed)
  t.true(h.atRest)
})

test('an answer that comes as a report ends the call that is under way, or over its time', (t) => {
  const h = new Harness()
  const [soon, slow] = [h.begin(), h.begin()]
  const branch = h.tcc(soon)
  h.commit(soon)
  const waiting = h.step({
    kind: 'request',
    request: {
      client: h.client,
      message: { type: 13, xid: soon, branchId: branch, branchStatus: 5, applicationData: '' } as never
    }
  })
  t.deepEqual(
    waiting.map(({ type, globalStatus }) => [type, globalStatus]),
    [
      [8, GlobalStatus.Committed],
      [14, undefined]
    ]
  )
  h.calls.length = 0
  const rolledBack = h.at(slow, 't:1')
  h.rollback(slow)
  h.pass(TIMEOUT + 1000)
  t.is(h.report(slow, rolledBack, PhaseTwo_Rollbacked).resultCode, 1)
  t.is(h.outcome(slow), GlobalStatus.Rollbacked)
  t.true(h.atRest)
  t.true(h.agrees)
})

test('a report is no answer of a branch that was not called, nor where the transaction goes the other way', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const [first, second] = [h.tcc(xid, 'a'), h.tcc(xid, 'b')]
  h.report(xid, first, PhaseTwo_Committed)
  t.is(h.state.sessions.get(xid)!.branches.length, 2)
  h.report(xid, first, PhaseOne_Done)
  h.rollback(xid)
  h.report(xid, second, PhaseTwo_Committed)
  h.report(xid, first, PhaseTwo_Rollbacked)
  t.is(h.state.sessions.get(xid)!.branches.length, 2)
  t.is(h.calls.length, 1)
  h.answer(PhaseTwo_Rollbacked)
  h.answer(PhaseTwo_Rollbacked)
  t.is(h.outcome(xid), GlobalStatus.Rollbacked)
})

test("one-direction: a saga's late answer to a commit is nothing to one that its engine rolls back since", (t) => {
  for (const without of [undefined, 'one-direction'] as const) {
    const h = new Harness({ ...(without && { without }) })
    const xid = h.begin(60_000, '$Saga_order')
    h.register(xid, BranchType.SAGA)
    h.commit(xid)
    h.pass(TIMEOUT)
    const [call] = h.calls.splice(0)
    h.globalReport(xid, GlobalStatus.RollbackRetrying)
    late(h, call!, PhaseTwo_Committed)
    t.is(h.outcome(xid), without ? GlobalStatus.Committed : GlobalStatus.RollbackRetrying)
  }
})

test('calls that are over their time make room for others, and are forgotten with their transaction', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.tcc(xid)
  h.rollback(xid)
  h.pass(TIMEOUT)
  t.is(h.fragment.calls.size, 0)
  const [call] = h.calls.splice(0)
  h.restart()
  t.is(h.calls.length, 1)
  h.answer(PhaseTwo_RollbackFailed_Retryable)
  late(h, { id: call!.id + 1000 }, PhaseTwo_Rollbacked)
  t.is(h.outcome(xid), GlobalStatus.RollbackRetrying)
})
