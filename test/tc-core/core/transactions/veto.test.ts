// A service whose request has failed keeps the transaction from committing.
import test from 'ava'
import { BranchStatus, BranchType, GlobalStatus, SAGA_NAME_PREFIX } from '../../../../tc-core/wire/messages/codes.ts'
import { BranchReport } from '../../../../tc-core/wire/messages/index.ts'
import { MAX_REASON, VETO } from '../../../../tc-core/wire/own-client.ts'
import { Harness } from '../harness.ts'
import { World } from '../views.ts'

function veto(h: Harness, xid: string, applicationData = 'HTTP 409 in wallet', about: object = VETO) {
  const branchStatus = BranchStatus.PhaseOne_Failed
  return h.request({ type: BranchReport.code, xid, branchStatus, applicationData, ...about })!
}

test('after a veto, a later leader turns the commit into a rollback, and calls only the real branches', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const seat = h.tcc(xid)
  t.like(veto(h, xid), { resultCode: 1, release: 'confirmed' })
  h.restart()
  t.is(h.status(xid), GlobalStatus.Begin, 'the callers go on undisturbed')
  t.is(h.commit(xid)!.globalStatus, GlobalStatus.TimeoutRollbacking)
  t.like(h.calls, [{ kind: 'rollback', branchId: seat }])
  h.answer(BranchStatus.PhaseTwo_Rollbacked)
  t.is(h.outcome(xid), GlobalStatus.TimeoutRollbacked)
  t.true(h.atRest && h.agrees)
})

test("later leaders tell operators the service's reason", (t) => {
  const w = new World()
  const xid = w.begin()
  w.tcc(xid)
  veto(w, xid)
  w.commit(xid)
  w.restart()
  t.like(w.detail(xid).cause, { kind: 'refused-commit', reason: 'HTTP 409 in wallet' })
})

test('a transaction whose only branch is a veto ends without any call', (t) => {
  for (const end of ['commit', 'rollback'] as const) {
    const h = new Harness()
    const xid = h.begin()
    veto(h, xid)
    h[end](xid)
    t.is(h.outcome(xid), end === 'commit' ? GlobalStatus.TimeoutRollbacked : GlobalStatus.Rollbacked)
    t.true(h.atRest)
  }
})

test('limit: a transaction gets one small branch for all its vetoes, even beyond its limit of branches', (t) => {
  const h = new Harness({ limits: { maxBranches: 1 } })
  const xid = h.begin()
  h.tcc(xid)
  for (const _ of [1, 2, 3]) t.is(veto(h, xid, 'x'.repeat(100_000)).resultCode, 1)
  const { branches } = h.state.sessions.get(xid)!
  t.deepEqual(
    branches.slice(1).map(({ applicationData }) => applicationData.length),
    [MAX_REASON]
  )
})

test('a veto succeeds only if the transaction will never commit', (t) => {
  const h = new Harness()
  const [committing, rollingBack] = [h.begin(), h.begin()]
  for (const xid of [committing, rollingBack]) h.tcc(xid)
  h.commit(committing)
  h.rollback(rollingBack)
  t.is(veto(h, committing).resultCode, 0)
  t.is(veto(h, rollingBack).resultCode, 1)
  t.is(h.state.sessions.get(rollingBack)!.branches.length, 1)
  t.is(veto(h, h.begin(60_000, `${SAGA_NAME_PREFIX}order`)).resultCode, 0)
  t.is(veto(h, '127.0.0.1:8091:1').resultCode, 0)
})

test('neither another report nor an ordinary branch of the same name passes for a veto', (t) => {
  const h = new Harness()
  const xid = h.begin()
  t.is(veto(h, xid, '', { ...VETO, resourceId: 'r' }).resultCode, 0)
  t.is(veto(h, xid, '', { ...VETO, branchId: 1n }).resultCode, 0)
  h.register(xid, BranchType.TCC, { resourceId: VETO.resourceId })
  veto(h, xid)
  t.is(h.commit(xid)!.globalStatus, GlobalStatus.TimeoutRollbacking)
})
