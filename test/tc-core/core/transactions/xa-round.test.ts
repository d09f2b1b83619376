// The first round of phase two, which calls the XA branches at once.

import test from 'ava'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { BranchRegister, BranchReport } from '../../../../tc-core/wire/messages/index.ts'
import { Harness } from '../harness.ts'

const DIRECTIONS = [
  {
    kind: 'commit',
    done: BranchStatus.PhaseTwo_Committed,
    again: BranchStatus.PhaseTwo_CommitFailed_Retryable,
    never: BranchStatus.PhaseTwo_CommitFailed_Unretryable,
    ended: GlobalStatus.Committed,
    retrying: GlobalStatus.CommitRetrying,
    failed: GlobalStatus.CommitFailed,
    others: ['first', 'last']
  },
  {
    kind: 'rollback',
    done: BranchStatus.PhaseTwo_Rollbacked,
    again: BranchStatus.PhaseTwo_RollbackFailed_Retryable,
    never: BranchStatus.PhaseTwo_RollbackFailed_Unretryable,
    ended: GlobalStatus.Rollbacked,
    retrying: GlobalStatus.RollbackRetrying,
    failed: GlobalStatus.RollbackFailed,
    others: ['last', 'first']
  }
] as const

function begin(resources: string) {
  const h = new Harness()
  const xid = h.begin()
  h.tcc(xid, 'first')
  for (const resourceId of resources) h.register(xid, BranchType.XA, { resourceId })
  const called = () => h.calls.map(({ resourceId }) => resourceId).sort()
  function answer(resource: string, status: number) {
    h.calls.sort((a, b) => Number(b.resourceId === resource) - Number(a.resourceId === resource))
    return h.answer(status).map(({ globalStatus }) => globalStatus)
  }
  return { h, xid, called, answer }
}

for (const { kind, done, again, never, ended, retrying, failed, others } of DIRECTIONS) {
  test(`a ${kind} calls all XA branches at once, and then the others in order, however the answers arrive`, (t) => {
    for (const order of ['abc', 'acb', 'bac', 'bca', 'cab', 'cba']) {
      const { h, xid, called, answer } = begin('abc')
      h.tcc(xid, 'last')
      h[kind](xid)
      t.true(h.calls.every(({ release }) => release === 'confirmed'))
      for (const [i, resource] of [...order].entries()) {
        t.deepEqual(called(), [...order.slice(i)].sort())
        t.deepEqual(answer(resource, done), [])
      }
      for (const [i, resource] of others.entries()) {
        t.deepEqual(called(), [resource])
        t.deepEqual(answer(resource, done), i === 0 ? [] : [ended])
      }
      t.true(h.atRest && h.agrees)
    }
  })

  test(`a ${kind} retries only the XA branch that has failed, also on a new leader`, (t) => {
    const { h, xid, called, answer } = begin('abc')
    h[kind](xid)
    t.deepEqual(answer('b', again), [retrying])
    answer('a', done)
    t.deepEqual(called(), ['b', 'c'])
    answer('b', again)
    answer('c', done)
    t.deepEqual(called(), [])
    h.restart()
    h.pass(1_000)
    t.deepEqual(called(), ['b'])
    answer('b', done)
    answer('first', done)
    t.is(h.outcome(xid), ended)
  })

  test(`if an XA branch refuses its ${kind}, the later answers of the others still count`, (t) => {
    const { h, xid, called, answer } = begin('ab')
    h[kind](xid)
    t.deepEqual(answer('a', never), [failed])
    answer('b', done)
    t.is(h.status(xid), failed)
    t.deepEqual(called(), [])
    h.act('retry', xid)
    t.deepEqual(called(), ['a'])
  })

  test(`an operator can retry a ${kind} if any XA branch can be called, and only then`, (t) => {
    const { h, xid, called, answer } = begin('ab')
    h[kind](xid)
    answer('a', never)
    h.pass(31_000)
    h.calls.length = 0
    t.is(h.act('retry', xid).refused, null)
    t.deepEqual(called(), ['a'])
    answer('a', done)
    t.is(h.act('retry', xid).refused?.code, 'busy')
  })

  test(`a ${kind} also calls two XA branches of one resource at once`, (t) => {
    const { h, xid, called } = begin('aba')
    h[kind](xid)
    t.deepEqual(called(), ['a', 'a', 'b'])
  })
}

test("an absent XA service does not hold up the rollback of a later branch, but only an earlier one's", (t) => {
  const { h, xid, called, answer } = begin('a')
  h.tcc(xid, 'last')
  h.rollback(xid)
  h.fail('not-connected')
  h.pass(1_000)
  t.deepEqual(called(), ['a'])
  h.fail('not-connected')
  t.deepEqual(called(), ['last'])
  answer('last', BranchStatus.PhaseTwo_Rollbacked)
  t.deepEqual(called(), [])
})

test('requests in the background hasten no log record, but their answers still wait for one', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const branch = { xid, branchType: BranchType.XA, resourceId: 'r', lockKey: '', applicationData: '' }
  const registration = { ...branch, type: BranchRegister.code }
  t.like(h.request(registration), { resultCode: 1, release: 'confirmed' })
  const { branchId, release } = h.request({ ...registration, isInBackground: true })!
  t.is(release, 'eventually')

  const report = { ...branch, type: BranchReport.code, branchId, branchStatus: BranchStatus.PhaseOne_Done }
  t.like(h.request({ ...report, applicationData: 'required', isInBackground: true }), { release: 'eventually' })
  t.is(h.state.live(xid)!.branch(branchId!)!.applicationData, 'required')
  t.like(h.request(report), { resultCode: 1, release: 'confirmed' })
})
