// Phase two: the order of calls, what the first answers lead to, and which branches may register.
import test from 'ava'
import { MAX_BRANCH_BYTES, MAX_TEXT_BYTES } from '../../../../tc-core/base/limits.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { FOREIGN_BRANCH, ONLY_BRANCHES } from '../../../../tc-core/wire/own-client.ts'
import { Harness } from '../harness.ts'

const { PhaseOne_Failed, PhaseOne_RDONLY, PhaseTwo_Committed, PhaseTwo_Rollbacked } = BranchStatus

test('TCC commits one branch after the other in the order of registration, and the TM hears when all are done', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const ids = [h.tcc(xid, 'a'), h.tcc(xid, 'b'), h.tcc(xid, 'c')]
  t.is(h.commit(xid), undefined)
  const order: bigint[] = []
  t.is(h.calls[0]!.release, 'confirmed')
  for (const _ of [1, 2]) {
    t.is(h.calls.length, 1)
    order.push(h.calls[0]!.branchId)
    t.deepEqual(h.answer(PhaseTwo_Committed), [])
  }
  order.push(h.calls[0]!.branchId)
  const [told] = h.answer(PhaseTwo_Committed)
  t.is(told!.globalStatus, GlobalStatus.Committed)
  t.is(told!.release, 'now')
  t.deepEqual(order, ids)
  t.true(h.atRest)
  t.true(h.agrees)
})

test('rollback goes in the reverse order', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const ids = [h.tcc(xid, 'a'), h.at(xid, 't:1', 'b'), h.tcc(xid, 'c')]
  h.rollback(xid)
  const order: bigint[] = []
  while (h.calls.length > 0) {
    order.push(h.calls[0]!.branchId)
    h.late.push(...h.answer(PhaseTwo_Rollbacked))
  }
  t.deepEqual(order, ids.reverse())
  t.deepEqual(
    h.late.map((a) => a.globalStatus),
    [GlobalStatus.Rollbacked]
  )
  t.true(h.atRest)
  t.true(h.agrees)
})

test('the call carries what the branch was registered with', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const branchId = h.register(xid, BranchType.TCC, {
    resourceId: 'tccRes',
    applicationData: '{"actionContext":{}}',
    clientId: 'stock:10.0.0.9:4711'
  }).branchId!
  h.commit(xid)
  t.like(h.calls[0], {
    kind: 'commit',
    xid,
    branchId,
    branchType: BranchType.TCC,
    resourceId: 'tccRes',
    clientId: 'stock:10.0.0.9:4711',
    applicationData: '{"actionContext":{}}',
    anyApplication: false
  })
})

test('AT: Committed at once, all branches are called at once, and any application with the resource will do', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const ids = [h.at(xid, 't:1', 'a'), h.at(xid, 't:2', 'b')]
  const answer = h.commit(xid)!
  t.is(answer.globalStatus, GlobalStatus.Committed)
  t.is(answer.release, 'confirmed')
  t.is(h.outcome(xid), GlobalStatus.AsyncCommitting)
  t.deepEqual(
    h.calls.map((c) => c.branchId),
    ids
  )
  t.true(h.calls.every((c) => c.anyApplication && c.release === 'confirmed'))
  h.answer(PhaseTwo_Committed)
  h.answer(PhaseTwo_Committed)
  t.is(h.outcome(xid), GlobalStatus.Committed)
  t.true(h.atRest)
  t.true(h.agrees)
})

test('AT beside TCC: TCC is waited for, AT comes later', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.at(xid, 't:1', 'at')
  h.tcc(xid, 'tcc')
  h.commit(xid)
  t.deepEqual(
    h.calls.map((c) => c.resourceId),
    ['tcc']
  )
  const [told] = h.answer(PhaseTwo_Committed)
  t.is(told!.globalStatus, GlobalStatus.Committed)
  t.is(h.outcome(xid), GlobalStatus.AsyncCommitting)
  t.deepEqual(
    h.calls.map((c) => c.resourceId),
    ['at']
  )
  h.answer(PhaseTwo_Committed)
  t.true(h.atRest)
  t.true(h.agrees)
})

test('branches that failed in phase one, and XA branches that only read, need no commit', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const failed = h.tcc(xid, 'failed')
  const read = h.register(xid, BranchType.XA, { resourceId: 'read' }).branchId!
  h.report(xid, failed, PhaseOne_Failed)
  h.report(xid, read, PhaseOne_RDONLY)
  h.tcc(xid, 'good')
  h.commit(xid)
  t.deepEqual(
    h.calls.map((c) => c.resourceId),
    ['good']
  )
  t.is(h.answer(PhaseTwo_Committed)[0]!.globalStatus, GlobalStatus.Committed)
  t.true(h.atRest)
  t.true(h.agrees)
})

test('branches that failed in phase one are passed over by a rollback and their rows are free; an XA reader is called', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const failed = h.at(xid, 't:1')
  const read = h.register(xid, BranchType.XA, { resourceId: 'read' }).branchId!
  h.report(xid, failed, PhaseOne_Failed)
  h.report(xid, read, PhaseOne_RDONLY)
  h.rollback(xid)
  t.deepEqual(
    h.calls.map((c) => c.resourceId),
    ['read']
  )
  h.answer(PhaseTwo_Rollbacked)
  t.true(h.atRest)
})

test("a branch cannot join when the decision is made, whatever its mode: nobody would call it; a saga's step can join a saga", (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.tcc(xid)
  h.rollback(xid)
  const refused = h.register(xid, BranchType.TCC)
  t.is(refused.transactionExceptionCode, 11)
  t.regex(
    refused.msg!,
    /Could not register branch into global session xid = .* status = Rollbacking, cause by globalSession not active/
  )
  t.is(h.register(xid, BranchType.SAGA).transactionExceptionCode, 11)
  const saga = h.begin(60_000, '$Saga_order')
  h.register(saga, BranchType.SAGA)
  h.rollback(saga)
  t.is(h.register(saga, BranchType.SAGA).resultCode, 1)
})

test("a saga's step in a transaction of another mode is called as the other branches are", (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.tcc(xid, 'tcc')
  h.register(xid, BranchType.SAGA, { resourceId: 'order#group' })
  h.commit(xid)
  h.answer(PhaseTwo_Committed)
  t.like(h.calls[0], { resourceId: 'order#group', branchType: BranchType.SAGA })
  t.is(h.answer(PhaseTwo_Committed)[0]!.globalStatus, GlobalStatus.Committed)
  t.true(h.atRest)
})

test("a saga's step whose RM fails at first is called again, though the branches before it are committed", (t) => {
  for (const retries of ['answer', 'lead'] as const) {
    const h = new Harness()
    const xid = h.begin()
    h.report(xid, h.tcc(xid, 'failed'), PhaseOne_Failed)
    h.tcc(xid, 'tcc')
    h.register(xid, BranchType.SAGA, { resourceId: 'order#group' })
    h.commit(xid)
    h.answer(PhaseTwo_Committed)
    for (let n = 0; n < 3; n++) {
      h.answer(BranchStatus.PhaseTwo_CommitFailed_Retryable)
      h.pass(1000)
    }
    if (retries === 'lead') h.restart()
    h.pass(1000)
    t.deepEqual(
      h.calls.map(({ resourceId, branchId }) => [resourceId, branchId > 0n]),
      [['order#group', true]]
    )
    h.answer(PhaseTwo_Committed)
    t.is(h.outcome(xid), GlobalStatus.Committed)
    t.true(h.atRest)
  }
})

test('branch ids never come twice, not even those that a lost leader handed out', (t) => {
  const h = new Harness()
  const seen = new Set<bigint>()
  for (let i = 0; i < 20; i++) {
    const xid = h.begin()
    const branchId = h.tcc(xid)
    t.false(seen.has(branchId))
    seen.add(branchId)
    if (i % 5 === 4) h.restart()
  }
})

test('a report keeps the application data when it brings none, and is refused for what is not there', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const branchId = h.register(xid, BranchType.TCC, { applicationData: 'first' }).branchId!
  h.report(xid, branchId, BranchStatus.PhaseOne_Done)
  t.is(h.state.sessions.get(xid)!.branch(branchId)!.applicationData, 'first')
  h.report(xid, branchId, BranchStatus.PhaseOne_Done, 'second')
  t.is(h.state.sessions.get(xid)!.branch(branchId)!.applicationData, 'second')
  t.is(h.report('1:1:1', branchId, 2).transactionExceptionCode, 10)
  t.is(h.report(xid, 1n, 2).transactionExceptionCode, 9)
  t.regex(h.report(xid, 1n, 2).msg!, /Could not found branch session xid = .* branchId = 1/)
  t.true(h.agrees)
})

test('limits: branches of a transaction, application data, and what a branch needs', (t) => {
  const h = new Harness({ limits: { maxBranches: 2, maxApplicationDataBytes: 5 } })
  const xid = h.begin()
  t.regex(h.register(xid, BranchType.TCC, { applicationData: '123456' }).msg!, /6 bytes is above the limit of 5/)
  t.is(h.register(xid, BranchType.TCC, { applicationData: 'äää' }).transactionExceptionCode, 15)
  t.regex(h.register(xid, BranchType.TCC, { resourceId: '' }).msg!, /resourceId is empty/)
  t.is(h.register(xid, 9).msg, 'RuntimeException[unsupported type:9]')
  h.tcc(xid)
  const second = h.tcc(xid)
  t.regex(h.register(xid, BranchType.TCC).msg!, /it has 2 branches and that is the limit/)
  t.is(h.report(xid, second, 2, '123456').resultCode, 0)
  t.regex(h.register(xid, BranchType.AT, { lockKey: `t:${'x'.repeat(600_000)}` }).msg!, /limit/)
})

test('XA whose prepare failed, and what nobody understands: the commit becomes a rollback, and the TM hears that', (t) => {
  for (const [reported, called] of [
    [BranchStatus.PhaseOne_PrepareFailed, ['good']],
    [BranchStatus.Unknown, ['bad', 'good']],
    [16, ['bad', 'good']],
    [127, ['bad', 'good']]
  ] as const) {
    const h = new Harness()
    const xid = h.begin()
    h.register(xid, BranchType.XA, { resourceId: 'good' })
    const bad = h.register(xid, BranchType.XA, { resourceId: 'bad' }).branchId!
    t.is(h.report(xid, bad, reported).resultCode, 1)
    const resources: string[] = []
    // Seata's TM fails for this status, and for few others.
    t.is(h.commit(xid)!.globalStatus, GlobalStatus.TimeoutRollbacking)
    while (h.calls.length > 0) {
      t.is(h.calls[0]!.kind, 'rollback')
      resources.push(h.calls[0]!.resourceId)
      h.answer(PhaseTwo_Rollbacked)
    }
    t.deepEqual(resources, [...called])
    t.is(h.commit(xid)!.globalStatus, GlobalStatus.TimeoutRollbacked)
    t.true(h.notes.some((note) => note.includes(`branch ${bad} on bad reported that it cannot be committed`)))
    t.true(h.atRest)
    t.true(h.agrees)
  }
})

test('Java 2.7 hears of a failed prepare, also when it repeats its commit, and of a timeout only after one', (t) => {
  const h = new Harness({ version: '2.7.0' })
  const [failed, late] = [h.begin(), h.begin(1_000)]
  for (const xid of [failed, late]) h.register(xid, BranchType.XA)
  h.report(failed, h.register(failed, BranchType.XA).branchId!, BranchStatus.PhaseOne_PrepareFailed)
  t.is(h.commit(failed)!.globalStatus, GlobalStatus.RollbackRetrying)
  h.pass(2_000)
  h.restart()
  t.is(h.commit(failed)!.globalStatus, GlobalStatus.RollbackRetrying)
  t.is(h.commit(late)!.globalStatus, GlobalStatus.TimeoutRollbacking)
})

test('only-branches: an unlisted branch is told of and refuses the commit, unless it has failed', (t) => {
  for (const finding of ['none', 'found'] as const) {
    const h = new Harness()
    const xid = h.begin()
    const extraData = ONLY_BRANCHES + [h.tcc(xid, 'a'), h.tcc(xid, 'b')]
    const foreign = h.tcc(xid, 'c')
    if (finding === 'none') h.report(xid, foreign, PhaseOne_Failed)
    t.like(h.request({ type: 15, xid, extraData }), { transactionExceptionCode: FOREIGN_BRANCH[finding] })
    h.request({ type: 7, xid, extraData })
    t.is(h.calls[0]!.kind, finding === 'none' ? 'commit' : 'rollback')
  }
})

test('only-branches: an XA branch may have only read, but does not hide a branch of another mode', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const finding = () => h.request({ type: 15, xid, extraData: ONLY_BRANCHES })!.transactionExceptionCode
  h.register(xid, BranchType.XA)
  t.is(finding(), FOREIGN_BRANCH.unclear)
  h.tcc(xid)
  t.is(finding(), FOREIGN_BRANCH.found)
})

test('sure-commit: without it a branch that cannot be committed is left out of a commit', (t) => {
  const h = new Harness({ without: 'sure-commit' })
  const xid = h.begin()
  h.report(xid, h.register(xid, BranchType.XA).branchId!, BranchStatus.PhaseOne_PrepareFailed)
  t.is(h.commit(xid), undefined)
  t.is(h.calls[0]!.kind, 'commit')
})

test('a prepare that failed, told when the commit is decided: the database knows no such branch, and a person is told', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const branch = h.register(xid, BranchType.XA).branchId!
  h.commit(xid)
  h.report(xid, branch, BranchStatus.PhaseOne_PrepareFailed)
  const [told] = h.answer(BranchStatus.PhaseTwo_CommitFailed_XAER_NOTA_Retryable)
  t.is(told!.globalStatus, GlobalStatus.CommitFailed)
  t.is(h.status(xid), GlobalStatus.CommitFailed)
})

test('limit: the names of a branch fit the log, and so do its data, whatever the options say', (t) => {
  const h = new Harness({ limits: { maxApplicationDataBytes: 2 ** 30, maxNameBytes: 2 ** 30 } })
  const xid = h.begin()
  const register = (more: object) => h.register(xid, BranchType.TCC, more)
  t.is(register({ resourceId: 'x'.repeat(MAX_TEXT_BYTES) }).resultCode, 1)
  t.regex(
    register({ resourceId: 'x'.repeat(MAX_TEXT_BYTES + 1) }).msg!,
    /resourceId of 32768 bytes is above the limit of 32767/
  )
  t.regex(register({ clientId: `${'x'.repeat(MAX_TEXT_BYTES)}:1.1.1.1:1` }).msg!, /clientId of 32777 bytes/)
  t.regex(
    register({ applicationData: 'x'.repeat(MAX_BRANCH_BYTES + 1) }).msg!,
    /applicationData of 524289 bytes is above/
  )
  const branchId = h.tcc(xid)
  t.is(h.report(xid, branchId, BranchStatus.PhaseOne_Done, 'x'.repeat(MAX_BRANCH_BYTES)).resultCode, 1)
  t.is(h.report(xid, branchId, BranchStatus.PhaseOne_Done, 'x'.repeat(MAX_BRANCH_BYTES + 1)).resultCode, 0)
  // A saga is called at application#group.
  const [group, application] = [16_383, 16_384].map((length) => 'a'.repeat(length))
  const begin = (applicationId: string) =>
    h.request(
      { type: 1, timeout: 1, transactionName: '' },
      { ...h.client, transactionServiceGroup: group!, applicationId }
    )!
  t.is(begin(group!).resultCode, 1)
  t.regex(begin(application!).msg!, /applicationId of 16384 bytes is above the limit of 16383/)
})
