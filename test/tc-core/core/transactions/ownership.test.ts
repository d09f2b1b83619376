// The option separateApplications: what an application can do to transactions of another one.
import test from 'ava'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { clientOf, Harness } from '../harness.ts'

const other = clientOf('2.6.0', 'other')
const branchReport = (xid: string, branchId: bigint, branchStatus: number) => ({
  ...{ type: 13, xid, branchId, branchStatus, resourceId: '', applicationData: '', branchType: 0 }
})

test('no application ends a transaction of another one, or reports on its branches', (t) => {
  const h = new Harness({ separateApplications: true })
  const xid = h.begin()
  const branchId = h.tcc(xid)
  const ends = [7, 9, 17].map((type) => ({ type, xid, extraData: '', globalStatus: GlobalStatus.Committed }))
  const before = h.outcome(xid)
  for (const message of [...ends, branchReport(xid, branchId, BranchStatus.PhaseOne_Failed)]) {
    const answer = h.request(message, other)!
    t.is(answer.resultCode, 0, `${message.type}`)
    t.regex(answer.msg!, /belongs to another application/)
    t.deepEqual(h.effects, [])
  }
  // Clients cannot fill the log.
  const refused = `${other.clientId} tried to end or change what belongs to the application ${h.client.applicationId}, and was refused`
  t.deepEqual(h.notes, [refused])
  h.now += 1_000
  h.request(ends[0]!, other)
  t.is(h.notes[1], `${refused}; so were 3 requests before`)
  t.is(h.outcome(xid), before)
  h.commit(xid)
  t.is(h.calls.length, 1)
  t.is(h.request(branchReport(xid, branchId, BranchStatus.PhaseTwo_Committed), other)!.resultCode, 0)
  t.is(h.calls.length, 1)
  h.answer(BranchStatus.PhaseTwo_Committed)
  t.is(h.outcome(xid), GlobalStatus.Committed)
  // Of what has ended, everybody gets the outcome.
  t.is(h.request(ends[0]!, other)!.globalStatus, GlobalStatus.Committed)
})

test('other applications take part in the transaction, and report on their own branches', (t) => {
  const h = new Harness({ separateApplications: true })
  const xid = h.begin()
  const branch = { type: 11, xid, branchType: BranchType.AT, resourceId: 'r', lockKey: 't:1', applicationData: '' }
  const { branchId } = h.request(branch, other)!
  t.is(h.request(branchReport(xid, branchId!, BranchStatus.PhaseOne_Done), other)!.resultCode, 1)
  t.is(h.request(branchReport(xid, branchId!, BranchStatus.PhaseOne_Done))!.resultCode, 0)
  t.is(h.request({ type: 15, xid, extraData: '' }, other)!.globalStatus, GlobalStatus.Begin)
})

test('without the option, any application may end a transaction, as with Seata', (t) => {
  const h = new Harness()
  t.is(h.request({ type: 7, xid: h.begin(), extraData: '' }, other)!.globalStatus, GlobalStatus.Committed)
})
