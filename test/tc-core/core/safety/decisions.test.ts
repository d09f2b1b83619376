// Rare turns of phase two that must not change a decision. The titles name the rules of docs/ARCHITECTURE.md.
import test from 'ava'
import { MAX_CALLS_PER_RESOURCE } from '../../../../tc-core/base/limits.ts'
import { OUTCOME_BYTES, Outcomes } from '../../../../tc-core/core/state/outcomes.ts'
import {
  answerToCommit,
  BranchStatus,
  BranchType,
  GlobalStatus,
  OWN_ROLLBACK,
  TELL_COMMITTED,
  TELL_OUTCOME
} from '../../../../tc-core/wire/messages/codes.ts'
import { GlobalCommit, GlobalRollback, GlobalStatus as StatusRequest } from '../../../../tc-core/wire/messages/index.ts'
import { type Answer, clientOf, Harness, type HarnessOptions } from '../harness.ts'

const { AT, SAGA, TCC, XA } = BranchType
const RETRY_MS = 1_000
const CALL_MS = 10_000

function passWhile(h: Harness, condition: () => boolean): void {
  for (const end = h.now + 20 * CALL_MS; h.now < end && condition();) h.pass(RETRY_MS / 2)
}

function begun(types: readonly number[], options: HarnessOptions = {}) {
  const h = new Harness({ retryPeriod: RETRY_MS, rpcTcRequestTimeout: CALL_MS, ...options })
  const xid = h.begin()
  const ids = types.map((type, n) => h.register(xid, type, { resourceId: `r${n}`, lockKey: 't:1' }).branchId!)
  const called = () => h.calls.map(({ kind, branchId }) => `${kind} ${ids.indexOf(branchId)}`)
  const resend = (type: number): Answer[] => {
    const message = { type, xid, extraData: '' }
    return h.step({ kind: 'request', request: { client: h.client, message, isRetry: true } })
  }
  return { h, xid, ids, called, resend }
}

test('safety rule 4: a resent request does not restart a rollback that has failed for good', (t) => {
  const { h, xid, called, resend } = begun([TCC])
  h.rollback(xid)
  h.answer(BranchStatus.PhaseTwo_RollbackFailed_Unretryable)
  t.like(resend(GlobalRollback.code), [{ globalStatus: GlobalStatus.RollbackFailed }])
  t.deepEqual(called(), [])
})

test('safety rule 4: a resent commit that meets a rollback is told that it has failed', (t) => {
  const { h, xid, resend } = begun([TCC])
  h.rollback(xid)
  t.like(resend(GlobalCommit.code), [{ globalStatus: answerToCommit(GlobalStatus.Rollbacking) }])
})

test('safety rule 4: only the client that has rolled back is told that the rollback is its own', (t) => {
  const { h, xid } = begun([], { version: '1.6.1' })
  h.rollback(xid)
  t.is(h.commit(xid)!.transactionExceptionCode, OWN_ROLLBACK)
  h.client = clientOf('1.6.1', 'other')
  t.not(h.commit(xid)!.transactionExceptionCode, OWN_ROLLBACK)
})

test('safety rule 4: a rollback whose calls fail stays one, even if its branch claims to be committed', (t) => {
  const { h, xid, ids, called } = begun([TCC])
  h.report(xid, ids[0]!, BranchStatus.PhaseTwo_Committed)
  t.like(h.state.live(xid)!.branches, [{ status: BranchStatus.PhaseTwo_Committed }])
  h.rollback(xid)
  for (let attempt = 0; attempt < 2; attempt++) {
    h.fail('no-answer')
    t.is(h.outcome(xid), GlobalStatus.RollbackRetrying)
    passWhile(h, () => h.calls.length === 0)
  }
  t.deepEqual(called(), ['rollback 0'])
})

for (const [kind, done, other, reported] of [
  ['commit', BranchStatus.PhaseTwo_Committed, 1, BranchStatus.PhaseOne_PrepareFailed],
  ['rollback', BranchStatus.PhaseTwo_Rollbacked, 0, BranchStatus.PhaseTwo_Committed]
] as const)
  test(`safety rule 4: after a late answer, a ${kind} still reaches a branch that the opposite would skip`, (t) => {
    const { h, xid, ids, called } = begun([TCC, TCC])
    h[kind](xid)
    h.report(xid, ids[other]!, reported)
    passWhile(h, () => h.state.live(xid)!.pass !== null)
    h.answer(done)
    t.deepEqual(called(), [`${kind} ${other}`])
  })

test('safety rule 4: a late answer neither disturbs the current pass nor leaves the decision to a saga', (t) => {
  const { h, xid, called } = begun([TCC, SAGA, TCC])
  h.commit(xid)
  passWhile(h, () => h.calls.length < 2)
  h.answer(BranchStatus.PhaseTwo_Committed)
  t.deepEqual(called(), ['commit 1'])
  h.restart()
  t.deepEqual(called(), ['commit 1'])
})

test('safety rule 5: a branch that keeps failing after the round for XA is called once in each period', (t) => {
  const { h, xid, called } = begun([XA, TCC])
  h.commit(xid)
  h.restart()
  h.answer(BranchStatus.PhaseTwo_Committed)
  h.answer(BranchStatus.PhaseTwo_CommitFailed_Retryable)
  t.deepEqual(called(), [])
  h.pass(RETRY_MS)
  t.deepEqual(called(), ['commit 1'])
})

test('safety rule 4: a rollback that runs out of time keeps its rows', (t) => {
  const { h, xid } = begun([AT], { maxRollbackRetryTimeout: 1 })
  h.rollback(xid)
  h.answer(BranchStatus.PhaseTwo_RollbackFailed_Retryable)
  h.pass(RETRY_MS)
  t.deepEqual([h.outcome(xid), h.state.locks.count], [GlobalStatus.RollbackRetryTimeout, 1])
})

test('safety rule 4: a commit that was answered as complete never runs out of time', (t) => {
  const { h, xid, called } = begun([AT], { maxCommitRetryTimeout: 1 })
  h.commit(xid)
  h.answer(BranchStatus.PhaseTwo_CommitFailed_Retryable)
  h.pass(RETRY_MS)
  t.deepEqual([h.outcome(xid), called()], [GlobalStatus.AsyncCommitting, ['commit 0']])
})

test('safety rule 4: only an XA branch counts as done because its database does not know it', (t) => {
  const { h, xid } = begun([TCC])
  h.commit(xid)
  h.now += 3_600_000
  h.answer(BranchStatus.PhaseTwo_CommitFailed_XAER_NOTA_Retryable)
  t.is(h.outcome(xid), GlobalStatus.CommitRetrying)
})

test('safety rule 4: the commit of a saga frees the rows of its AT branches at once', (t) => {
  const { h, xid, called } = begun([SAGA, AT])
  h.globalReport(xid, GlobalStatus.Committed)
  t.deepEqual([h.state.locks.count, called()], [0, ['commit 1']])
})

test('safety rule 4: the rollback and the timeout of a saga without branches reach its engine', (t) => {
  const h = new Harness()
  const xids = [h.begin(100, '$Saga_order'), h.begin(100, '$Saga_order')]
  h.rollback(xids[0]!)
  h.pass(101)
  t.like(
    h.calls,
    xids.map((xid) => ({ xid, kind: 'rollback' }))
  )
})

test('safety rule 7: a client that asks for a known outcome is not told `Finished`', (t) => {
  const { h, xid } = begun([])
  h.commit(xid)
  for (const extraData of [TELL_COMMITTED, TELL_OUTCOME])
    t.is(h.request({ type: StatusRequest.code, xid, extraData })!.globalStatus, GlobalStatus.Committed)
})

test('safety rule 4: outcomes are found in any order of ids, and two that cannot be told apart give neither', (t) => {
  const outcomes = new Outcomes(100)
  const xids = ['h:1:5000000000000', 'h:1:9000000000000', 'h:1:7']
  for (const xid of xids) outcomes.add(xid, GlobalStatus.Committed)
  for (const xid of xids) t.is(outcomes.get(xid), GlobalStatus.Committed)
  outcomes.add('h:1:7', GlobalStatus.Rollbacked)
  t.is(outcomes.get('h:1:7'), GlobalStatus.Finished)
})

test('safety rule 4: an outcome that an earlier version stored without an address lasts as long as others', (t) => {
  const entry = Buffer.alloc(OUTCOME_BYTES)
  entry.set([7, GlobalStatus.Committed], OUTCOME_BYTES - 2)
  const outcomes = new Outcomes(2)
  outcomes.expect([1])
  outcomes.load(0, entry)
  outcomes.add('h:1:8', GlobalStatus.Rollbacked)
  t.is(outcomes.get('h:1:7'), GlobalStatus.Committed)
})

test('safety rule 2: a report is no answer to a call that still waits in line', (t) => {
  const { h, xid, ids } = begun([TCC], { packed: false, limits: { maxBranches: MAX_CALLS_PER_RESOURCE } })
  const earlier = h.begin()
  for (let n = 0; n < MAX_CALLS_PER_RESOURCE; n++) h.register(earlier, XA, { resourceId: 'r0' })
  h.commit(earlier)
  h.commit(xid)
  t.is(h.report(xid, ids[0]!, BranchStatus.PhaseTwo_Committed).release, 'confirmed')
  t.is(h.outcome(xid), GlobalStatus.Committing)
})
