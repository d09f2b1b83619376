// A fragment on hold does nothing by itself, and an operator settles its transactions.
import test from 'ava'
import { summaryOf } from '../../../../tc-core/core/inspect/summary.ts'
import type { Session } from '../../../../tc-core/core/model/global-session.ts'
import { recall } from '../../../../tc-core/core/step/logged-notes.ts'
import { BranchStatus, BranchType, GlobalStatus as S } from '../../../../tc-core/wire/messages/codes.ts'
import { Harness } from '../harness.ts'

const DAY_MS = 86_400_000
const COMMITTED = { outcome: 'committed' } as const
const ROLLED_BACK = { outcome: 'rolled-back' } as const

/** A restored fragment with an undecided transaction, one that is committing, and one that has ended. */
function restored() {
  const h = new Harness()
  const [open, decided, ended] = [h.begin(), h.begin(), h.begin()]
  h.at(open, 't:1')
  const branch = h.tcc(open)
  h.tcc(decided)
  h.commit(decided)
  h.commit(ended)
  h.hold()
  return { h, open, branch, decided, ended }
}

const callsOf = (h: Harness) => h.calls.map(({ xid, kind }) => `${kind} ${xid}`).sort()

test('on hold, nothing times out and no RM is called, also under later leaders', (t) => {
  const { h, open, decided } = restored()
  for (let leaders = 0; leaders < 2; leaders++) {
    h.pass(DAY_MS)
    h.step({ kind: 'resources', resourceIds: ['r'] })
    h.pass(DAY_MS)
    t.deepEqual([h.outcome(open), h.outcome(decided), h.calls], [S.Begin, S.Committing, []])
    h.restart()
  }
  t.true(h.agrees)
})

test('on hold, every request of a service fails without an outcome, and changes nothing', (t) => {
  const { h, open, branch, decided, ended } = restored()
  const fields = { extraData: 'tell-outcome', timeout: 1, transactionName: '', globalStatus: S.Committed }
  const row = { branchType: BranchType.AT, resourceId: 'r', lockKey: 't:2', applicationData: '' }
  for (const xid of [open, decided, ended, '127.0.0.1:8091:999', ''])
    for (const type of [1, 7, 9, 11, 13, 15, 17, 21]) {
      const answer = h.request({ type, xid, ...fields, ...row, branchId: branch, branchStatus: 3 })!
      // Finished is the only answer to a commit that Java takes for an unknown outcome.
      t.like(answer, { resultCode: 0, globalStatus: type === 7 ? S.Finished : S.UnKnown })
      t.regex(answer.msg!, /on hold.*end-hold/)
      t.deepEqual(h.effects, [])
    }
})

for (const [more, kind, end] of [
  [COMMITTED, 'commit', S.Committed],
  [ROLLED_BACK, 'rollback', S.Rollbacked]
] as const) {
  test(`the hold ends only after a declaration, and then the ${kind} runs`, (t) => {
    const { h, open, decided } = restored()
    h.pass(DAY_MS)
    t.is(h.endHold(), 1)
    t.like(h.act('declare', open, more), { refused: null, dangerous: true, rowCount: kind === 'commit' ? 1 : 0 })
    t.is(h.act('declare', open, COMMITTED).refused?.code, 'wrong-status')
    h.pass(DAY_MS)
    t.deepEqual(h.calls, [])
    t.is(h.endHold(), 0)
    h.pass(0)
    t.deepEqual(callsOf(h), [`${kind} ${open}`, `commit ${decided}`].sort())
    while (h.calls[0])
      h.answer(h.calls[0].kind === 'commit' ? BranchStatus.PhaseTwo_Committed : BranchStatus.PhaseTwo_Rollbacked)
    t.deepEqual([h.outcome(open), h.atRest, h.agrees], [end, true, true])
  })

  for (const isPaused of [false, true])
    test(`a skipped ${kind} calls nobody, and the history learns that it was declared; paused: ${isPaused}`, (t) => {
      const { h, open } = restored()
      if (isPaused) h.act('pause', open)
      t.is(h.act('skip', open).refused?.code, 'invalid')
      let session!: Session
      h.state.onEnded = (ended) => (session = ended)
      t.is(h.act('skip', open, more).refused, null)
      t.deepEqual([h.outcome(open), h.state.locks.count, h.calls, h.state.hold.paused.size], [end, 0, [], 0])
      // A follower has only what is in the log.
      session.forget()
      recall(session)
      const summary = summaryOf(session, { status: end, at: h.now })
      t.like(summary, { stage: 'ended', declared: true, cause: { kind: 'operator', by: 'ann' } })
    })
}

test('a decided transaction skips its phase two at once, but never with the other outcome', (t) => {
  const { h, decided } = restored()
  t.is(h.act('skip', decided, ROLLED_BACK).refused?.code, 'decided-otherwise')
  t.is(h.act('skip', decided).refused, null)
  t.deepEqual([h.outcome(decided), h.calls], [S.Committed, []])
})

test('paused transactions outlast the hold with their rows, and go on when an operator says so', (t) => {
  const { h, open, decided } = restored()
  for (const xid of [open, decided]) h.act('pause', xid)
  t.is(h.endHold(), 0)
  h.restart()
  h.pass(DAY_MS)
  t.like(summaryOf(h.state.live(open)!, null), { status: 'Begin', stage: 'paused' })
  t.deepEqual([h.calls, h.lockable(h.begin(), 't:1')], [[], false])
  for (const answer of [h.commit(open), h.rollback(open), h.register(open, BranchType.TCC)])
    t.regex(answer!.msg!, /is on hold.*tx declare/)
  t.is(h.status(open), S.UnKnown)
  for (const action of ['resume', 'rollback', 'give-up'] as const)
    t.is(h.act(action, open).refused?.code, 'wrong-status')
  h.act('declare', open, COMMITTED)
  h.act('resume', decided)
  t.deepEqual(callsOf(h), [`commit ${open}`, `commit ${decided}`].sort())
  t.true(h.agrees)
})

test('a transaction with a branch that cannot commit is not declared committed', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.report(xid, h.tcc(xid), BranchStatus.PhaseOne_PrepareFailed)
  h.hold()
  for (const action of ['declare', 'skip'] as const)
    t.is(h.act(action, xid, COMMITTED).refused?.code, 'decided-otherwise')
})

test('without a hold, nothing is declared or skipped, and no undecided transaction is paused', (t) => {
  const h = new Harness()
  const xid = h.begin()
  for (const action of ['declare', 'skip', 'pause'] as const)
    t.is(h.act(action, xid, COMMITTED).refused?.code, 'wrong-status')
  t.deepEqual([h.endHold(), h.effects], [0, []])
})

test('a restore of a backup that was taken on hold keeps the time of the first backup', (t) => {
  const h = new Harness()
  h.hold(1_000)
  h.hold(2_000)
  t.is(h.state.hold.since, 1_000)
})
