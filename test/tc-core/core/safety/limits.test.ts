// Limits of a fragment that take too long to reach with real load. The titles name the rules of docs/ARCHITECTURE.md.
import test from 'ava'
import { DEFAULT_LIMITS, MAX_WAITING_FOR_HOMES } from '../../../../tc-core/base/limits.ts'
import { Misplaced } from '../../../../tc-core/core/state/misplaced.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { BranchReport, GlobalLockQuery, GlobalRollback } from '../../../../tc-core/wire/messages/index.ts'
import { answerIn, LoneFragment } from './lone-fragment.ts'

const QUERY = { type: GlobalLockQuery.code }

test('safety rule 5: registrations, their retries and queries share one limit of waiting for homes', (t) => {
  const f = new LoneFragment({ homes: { of: () => 1 } })
  const xid = f.begin()
  f.fragment.rounds.waiting = MAX_WAITING_FOR_HOMES - 1
  t.is(f.register(xid, 't:1', {}, 7n).sends.length, 1)
  for (const out of [f.register(xid, 't:2'), f.register(xid, 't:1', {}, 7n), f.register(xid, 't:3', QUERY)])
    t.regex(answerIn(out).msg!, new RegExp(String(MAX_WAITING_FOR_HOMES)))
  t.is(answerIn(f.register(xid, '')).resultCode, 1)
})

test('safety rule 5: a query for too many rows is refused', (t) => {
  const f = new LoneFragment({ limits: { ...DEFAULT_LIMITS, maxLockKeys: 2 } })
  t.true(answerIn(f.register('', 't:1,2', QUERY)).lockable)
  t.is(answerIn(f.register('', 't:1,2,3', QUERY)).resultCode, 0)
})

test('safety rule 5: a full fragment takes no branch, row or data, but still learns that a branch has failed', (t) => {
  const f = new LoneFragment()
  const xid = f.begin()
  const { branchId } = answerIn(f.register(xid, 't:1'))
  f.memory.hasRoomFor = () => false
  t.regex(answerIn(f.register(xid, 't:2')).msg!, /memory/)
  t.deepEqual(f.lockForGuest('t:3').sends, [])
  t.is(f.state.locks.count, 1)
  const report = { type: BranchReport.code, xid, branchId, branchStatus: BranchStatus.PhaseOne_Failed }
  t.regex(answerIn(f.ask({ ...report, applicationData: 'x'.repeat(100) })).msg!, /memory/)
  t.like(f.state.live(xid)!.branches, [{ status: BranchStatus.PhaseOne_Failed, applicationData: '' }])
  t.is(answerIn(f.ask({ ...report, applicationData: '' })).resultCode, 1)
})

test('safety rules 4 and 5: a decided saga may add compensations until the heap itself is full', (t) => {
  const f = new LoneFragment()
  const xid = f.begin()
  const addStep = () => answerIn(f.register(xid, '', { branchType: BranchType.SAGA })).resultCode
  addStep()
  f.ask({ type: GlobalRollback.code, xid, extraData: '' })
  f.memory.hasRoomFor = () => false
  t.is(addStep(), 1)
  f.memory.isShort = true
  t.is(addStep(), 0)
})

test('safety rule 5: while memory is short, timeouts wait if many calls are open', (t) => {
  const f = new LoneFragment()
  const xids = [f.begin(1), f.begin(2), f.begin(3)]
  for (const xid of xids.slice(0, 2)) for (let n = 0; n < 512; n++) f.register(xid, '', { branchType: BranchType.XA })
  const open = () => xids.filter((xid) => f.state.live(xid)?.status === GlobalStatus.Begin)
  f.memory.isShort = true
  f.tickAfter(10)
  t.deepEqual(open(), xids.slice(2))
  f.memory.isShort = false
  f.tickAfter(f.fragment.settings.retryPeriod)
  t.deepEqual(open(), [])
})

test('safety rule 5: only so many names of misplaced transactions are counted at a time', (t) => {
  const misplaced = new Misplaced()
  const add = (name: unknown) => misplaced.add({ applicationId: 'app', transactionName: String(name) }, 1)
  for (let n = 0; n < 1_024; n++) add(n)
  for (const reported of [0, 1]) {
    add('frequent')
    add('frequent')
    t.is(misplaced.take().length, reported)
  }
})
