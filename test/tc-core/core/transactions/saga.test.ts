// SAGA: one call for the whole transaction, and the engine's report decides the outcome.
import test from 'ava'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { Harness } from '../harness.ts'

function saga(h: Harness, timeout = 60_000): string {
  const xid = h.begin(timeout, '$Saga_order')
  h.register(xid, BranchType.SAGA, { resourceId: 'order#group' })
  return xid
}

test('phase two of a saga is one call with branchId -1 to application#group, the status as data', (t) => {
  const h = new Harness()
  const xid = saga(h)
  h.register(xid, BranchType.SAGA, { resourceId: 'stock#group' })
  h.commit(xid)
  t.like(h.calls[0], {
    branchId: -1n,
    branchType: BranchType.SAGA,
    resourceId: 'app#default_tx_group',
    applicationData: 'Committing',
    anyApplication: true
  })
  t.is(h.answer(BranchStatus.PhaseTwo_Committed)[0]!.globalStatus, GlobalStatus.Committed)
  t.true(h.atRest)
  t.true(h.agrees)
})

test('a saga without a branch is told by its name', (t) => {
  const h = new Harness()
  const xid = h.begin(60_000, '$Saga_empty')
  t.is(h.commit(xid), undefined)
  t.is(h.calls.length, 1)
})

test('what the engine answers decides: it may turn a commit into a rollback and a rollback into a commit', (t) => {
  const h = new Harness()
  const compensates = saga(h)
  h.commit(compensates)
  t.is(h.answer(BranchStatus.PhaseTwo_RollbackFailed_Retryable)[0]!.globalStatus, GlobalStatus.RollbackRetrying)
  h.pass(1000)
  t.is(h.calls[0]!.kind, 'rollback')
  t.is(h.calls[0]!.applicationData, 'RollbackRetrying')
  h.answer(BranchStatus.PhaseTwo_Rollbacked)
  t.is(h.outcome(compensates), GlobalStatus.Rollbacked)

  const forward = saga(h)
  h.rollback(forward)
  t.is(h.answer(BranchStatus.PhaseTwo_CommitFailed_Retryable)[0]!.globalStatus, GlobalStatus.CommitRetrying)
  h.pass(1000)
  t.is(h.calls[0]!.kind, 'commit')
  h.answer(BranchStatus.PhaseTwo_Committed)
  t.is(h.outcome(forward), GlobalStatus.Committed)
  t.true(h.agrees)
})

test("other answers to a saga's phase two", (t) => {
  const h = new Harness()
  const end = (kind: 'commit' | 'rollback', status: number) => {
    const xid = saga(h)
    h[kind](xid)
    h.answer(status)
    const result = h.outcome(xid)
    h.globalReport(xid, GlobalStatus.Committed)
    return result
  }
  t.is(end('commit', BranchStatus.PhaseTwo_Rollbacked), GlobalStatus.Rollbacked)
  t.is(end('commit', BranchStatus.PhaseOne_Failed), GlobalStatus.Finished)
  t.is(end('commit', BranchStatus.PhaseTwo_CommitFailed_Unretryable), GlobalStatus.CommitFailed)
  t.is(end('commit', BranchStatus.PhaseTwo_CommitFailed_Retryable), GlobalStatus.CommitRetrying)
  t.is(end('rollback', BranchStatus.PhaseTwo_RollbackFailed_Unretryable), GlobalStatus.RollbackFailed)
  t.is(end('rollback', BranchStatus.PhaseTwo_RollbackFailed_Retryable), GlobalStatus.RollbackRetrying)
})

test('no RM for a saga: it is tried again, and the decision stands', (t) => {
  const h = new Harness()
  const xid = saga(h)
  h.commit(xid)
  t.is(h.fail('not-connected')[0]!.globalStatus, GlobalStatus.CommitRetrying)
  h.pass(1000)
  h.fail('no-answer')
  h.pass(1000)
  h.answer(BranchStatus.PhaseTwo_Committed)
  t.is(h.outcome(xid), GlobalStatus.Committed)
})

test("the engine's report: ends, goes on, or gives up; what it cannot know changes nothing", (t) => {
  const h = new Harness()
  const report = (status: number) => {
    const xid = saga(h)
    return [h.globalReport(xid, status), h.outcome(xid)]
  }
  const { Committed, Rollbacked, Finished, UnKnown, CommitRetrying, RollbackRetrying, RollbackFailed, Begin } =
    GlobalStatus
  t.deepEqual(report(Committed), [Committed, Committed])
  t.deepEqual(report(Rollbacked), [Rollbacked, Rollbacked])
  t.deepEqual(report(Finished), [Rollbacked, Rollbacked])
  t.deepEqual(report(UnKnown), [RollbackRetrying, RollbackRetrying])
  t.deepEqual(report(-1), [RollbackRetrying, RollbackRetrying])
  t.deepEqual(report(CommitRetrying), [CommitRetrying, CommitRetrying])
  t.deepEqual(report(RollbackFailed), [RollbackFailed, RollbackFailed])
  t.deepEqual(report(Begin), [Begin, Begin])
  t.deepEqual(report(99), [Begin, Begin])
  t.true(h.agrees)
})

test('a report on a transaction that is no saga changes nothing', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.tcc(xid)
  t.is(h.globalReport(xid, GlobalStatus.Committed), GlobalStatus.Begin)
})

test('a saga that times out is rolled back by its engine', (t) => {
  const h = new Harness()
  const xid = saga(h, 1000)
  h.pass(1001)
  t.is(h.calls[0]!.applicationData, 'TimeoutRollbacking')
  h.answer(BranchStatus.PhaseTwo_Rollbacked)
  t.is(h.outcome(xid), GlobalStatus.TimeoutRollbacked)
})

for (const [how, reported, answered] of [
  ['commit', GlobalStatus.Committed, BranchStatus.PhaseTwo_Committed],
  ['rollback', GlobalStatus.Rollbacked, BranchStatus.PhaseTwo_Rollbacked]
] as const) {
  test(`the TM hears how its ${how} of a saga ended when the engine reports that before it answers the call`, (t) => {
    const h = new Harness()
    const xid = saga(h)
    h[how](xid)
    const message = { type: 17, xid, extraData: '', globalStatus: reported } as never
    const answers = h.step({ kind: 'request', request: { client: h.client, message } })
    t.deepEqual(
      answers.map(({ type, globalStatus, release }) => [type, globalStatus, release]),
      [
        [how === 'commit' ? 8 : 10, reported, 'confirmed'],
        [18, reported, 'confirmed']
      ]
    )
    t.deepEqual(h.answer(answered), [])
    t.true(h.atRest)
    t.true(h.agrees)
  })
}

test('branches of other modes in a saga get their phase two when the engine is done; what AT did it has compensated', (t) => {
  for (const [how, answered, called] of [
    ['commit', BranchStatus.PhaseTwo_Committed, ['tcc', 'at']],
    ['rollback', BranchStatus.PhaseTwo_Rollbacked, ['tcc']]
  ] as const) {
    const h = new Harness()
    const xid = saga(h)
    h.at(xid, 't:1', 'at')
    h.tcc(xid, 'tcc')
    h[how](xid)
    t.deepEqual(h.answer(answered), [])
    const resources: string[] = []
    while (h.calls.length > 0) {
      t.is(h.calls[0]!.kind, how)
      resources.push(h.calls[0]!.resourceId)
      h.late.push(...h.answer(answered))
    }
    t.deepEqual(resources, [...called])
    const ended = how === 'commit' ? GlobalStatus.Committed : GlobalStatus.Rollbacked
    t.deepEqual(
      h.late.map(({ globalStatus }) => globalStatus),
      [ended]
    )
    t.is(h.outcome(xid), ended)
    t.true(h.atRest)
    t.true(h.agrees)
  }
})

test("what a saga's engine answers after its report changes nothing for the branches of other modes", (t) => {
  const h = new Harness()
  const xid = saga(h)
  h.tcc(xid, 'tcc')
  h.commit(xid)
  const [engine] = h.calls.splice(0)
  h.globalReport(xid, GlobalStatus.Committed)
  h.answer(BranchStatus.PhaseTwo_CommitFailed_Retryable)
  h.step({ kind: 'answered', call: engine!.id, branchStatus: BranchStatus.PhaseTwo_Rollbacked })
  h.pass(1000)
  t.is(h.calls[0]!.kind, 'commit')
  h.answer(BranchStatus.PhaseTwo_Committed)
  t.is(h.outcome(xid), GlobalStatus.Committed)
  t.true(h.atRest)
  t.true(h.agrees)
})
