// Phase two when RMs refuse, are silent or are gone: retries, giving up, restarts, and what needs manual action.
import test from 'ava'
import { Writer } from '../../../../tc-core/base/bytes.ts'
import { MAX_CALLS_IN_LINE, MAX_CALLS_PER_RESOURCE, MAX_RECORD_BYTES } from '../../../../tc-core/base/limits.ts'
import { Fragment } from '../../../../tc-core/core/fragment.ts'
import { writeEffect } from '../../../../tc-core/core/model/effects.ts'
import { Outputs } from '../../../../tc-core/core/step/outputs.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { longTest } from '../../../support/long-test.ts'
import { IS_LONG } from '../../../support/runs.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { Harness } from '../harness.ts'

const {
  PhaseTwo_Committed,
  PhaseTwo_CommitFailed_Retryable,
  PhaseTwo_CommitFailed_Unretryable,
  PhaseTwo_CommitFailed_XAER_NOTA_Retryable,
  PhaseTwo_Rollbacked,
  PhaseTwo_RollbackFailed_Retryable,
  PhaseTwo_RollbackFailed_Unretryable,
  PhaseTwo_RollbackFailed_XAER_NOTA_Retryable
} = BranchStatus

test('a commit that an RM refuses for now: CommitRetrying, then again every second until it agrees', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.tcc(xid)
  h.commit(xid)
  const [told] = h.answer(PhaseTwo_CommitFailed_Retryable)
  t.is(told!.resultCode, 1)
  t.is(told!.globalStatus, GlobalStatus.CommitRetrying)
  for (const _ of [1, 2, 3]) {
    t.is(h.outcome(xid), GlobalStatus.CommitRetrying)
    t.is(h.calls.length, 0)
    h.pass(999)
    t.is(h.calls.length, 0)
    h.pass(1)
    t.is(h.calls.length, 1)
    h.answer(PhaseTwo_CommitFailed_Retryable)
  }
  h.pass(1000)
  t.deepEqual(h.answer(PhaseTwo_Committed), [])
  t.is(h.outcome(xid), GlobalStatus.Committed)
  t.true(h.atRest)
  t.true(h.agrees)
})

test('a rollback that an RM refuses for now: RollbackRetrying, the rows stay, then again every second', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.at(xid, 't:1')
  h.rollback(xid)
  t.is(h.answer(PhaseTwo_RollbackFailed_Retryable)[0]!.globalStatus, GlobalStatus.RollbackRetrying)
  t.is(h.state.locks.count, 1)
  h.pass(1000)
  h.answer(PhaseTwo_Rollbacked)
  t.is(h.outcome(xid), GlobalStatus.Rollbacked)
  t.true(h.atRest)
})

test("a silent RM: the TM is told after the RM's time that the call failed, with the status that the transaction has", (t) => {
  const h = new Harness()
  const commit = h.begin()
  const branch = h.tcc(commit)
  h.commit(commit)
  t.deepEqual(h.pass(14_999), [])
  const [told] = h.pass(1)
  t.is(told!.resultCode, 0)
  t.is(told!.globalStatus, GlobalStatus.CommitRetrying)
  t.is(
    told!.msg,
    `TransactionException[org.apache.seata.core.exception.BranchTransactionException: Send branch commit failed, xid = ${commit} branchId = ${branch}]`
  )
  h.calls.length = 0
  const rollback = h.begin()
  h.tcc(rollback)
  h.rollback(rollback)
  h.calls.splice(0, h.calls.length - 1)
  const [answer] = h.fail('no-answer')
  t.is(answer!.globalStatus, GlobalStatus.RollbackRetrying)
  t.regex(answer!.msg!, /Send branch rollback failed/)
})

test('no RM: the TM is told at once, and phase two goes on the moment one registers the resource', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.tcc(xid, 'gone')
  h.commit(xid)
  const [told] = h.fail('not-connected')
  t.is(told!.globalStatus, GlobalStatus.CommitRetrying)
  t.regex(told!.msg!, /rm client is not connected. dbkey:gone,clientId:app:10.0.0.1:5000/)
  h.pass(10)
  h.step({ kind: 'resources', resourceIds: ['other'] })
  h.pass(0)
  t.is(h.calls.length, 0)
  h.step({ kind: 'resources', resourceIds: ['gone'] })
  h.pass(0)
  t.is(h.calls.length, 1)
  h.answer(PhaseTwo_Committed)
  t.true(h.atRest)
})

test('a retry pass of a commit goes on behind a branch that does not answer, a rollback stops there', (t) => {
  const h = new Harness()
  const commit = h.begin()
  h.tcc(commit, 'a')
  h.tcc(commit, 'b')
  h.commit(commit)
  h.fail('no-answer')
  h.pass(1000)
  t.deepEqual(
    h.calls.map((c) => c.resourceId),
    ['a']
  )
  h.fail('no-answer')
  t.deepEqual(
    h.calls.map((c) => c.resourceId),
    ['b']
  )
  h.answer(PhaseTwo_Committed)
  h.pass(1000)
  t.deepEqual(
    h.calls.map((c) => c.resourceId),
    ['a']
  )
  h.answer(PhaseTwo_Committed)

  const rollback = h.begin()
  h.tcc(rollback, 'a')
  h.tcc(rollback, 'b')
  h.rollback(rollback)
  h.fail('no-answer')
  h.pass(1000)
  t.deepEqual(
    h.calls.map((c) => c.resourceId),
    ['b']
  )
  h.fail('no-answer')
  t.is(h.calls.length, 0)
})

test('failures that no retry mends stay visible, over a restart too, with their rows', (t) => {
  const h = new Harness()
  const commit = h.begin()
  h.tcc(commit)
  h.commit(commit)
  t.is(h.answer(PhaseTwo_CommitFailed_Unretryable)[0]!.globalStatus, GlobalStatus.CommitFailed)
  const rollback = h.begin()
  h.at(rollback, 't:1')
  h.rollback(rollback)
  t.is(h.answer(PhaseTwo_RollbackFailed_Unretryable)[0]!.globalStatus, GlobalStatus.RollbackFailed)
  const timeout = h.begin(1000)
  h.at(timeout, 't:2')
  h.pass(1001)
  h.answer(PhaseTwo_RollbackFailed_Unretryable)
  const asynchronous = h.begin()
  h.at(asynchronous, 't:3')
  h.commit(asynchronous)
  h.answer(PhaseTwo_CommitFailed_Unretryable)
  for (const _ of ['before', 'after a restart']) {
    t.is(h.outcome(commit), GlobalStatus.CommitFailed)
    t.is(h.outcome(rollback), GlobalStatus.RollbackFailed)
    t.is(h.outcome(timeout), GlobalStatus.TimeoutRollbackFailed)
    t.is(h.outcome(asynchronous), GlobalStatus.CommitFailed)
    t.is(h.state.locks.count, 2)
    h.pass(100_000)
    t.is(h.calls.length, 0)
    h.restart()
  }
  t.is(h.notes.filter((note) => note.includes('need to be handled it manually')).length, 4)
  t.true(h.agrees)
})

test("a timeout's rollback that has to be tried again stays TimeoutRollbacking, as on the Java server", (t) => {
  const h = new Harness()
  const xid = h.begin(1000)
  h.tcc(xid)
  h.pass(1001)
  h.answer(PhaseTwo_RollbackFailed_Retryable)
  t.is(h.outcome(xid), GlobalStatus.TimeoutRollbacking)
  h.pass(1000)
  h.answer(PhaseTwo_Rollbacked)
  t.is(h.outcome(xid), GlobalStatus.TimeoutRollbacked)
})

test('giving up: commits and rollbacks after the times that the operator set', (t) => {
  const h = new Harness({
    maxCommitRetryTimeout: 5000,
    maxRollbackRetryTimeout: 5000,
    rollbackFailedUnlockEnable: true
  })
  const commit = h.begin()
  const rollback = h.begin()
  h.tcc(commit)
  h.at(rollback, 't:1')
  h.commit(commit)
  h.answer(PhaseTwo_CommitFailed_Retryable)
  h.rollback(rollback)
  h.answer(PhaseTwo_RollbackFailed_Retryable)
  for (let i = 0; i < 6; i++) {
    h.pass(1000)
    while (h.calls.length > 0) {
      const commits = h.calls[0]!.kind === 'commit'
      h.answer(commits ? PhaseTwo_CommitFailed_Retryable : PhaseTwo_RollbackFailed_Retryable)
    }
  }
  t.is(h.outcome(commit), GlobalStatus.CommitRetryTimeout)
  t.is(h.outcome(rollback), GlobalStatus.RollbackRetryTimeout)
  t.is(h.state.locks.count, 0)
  h.restart()
  t.is(h.calls.length, 0)
})

test('XA: a branch that its database does not know is judged long enough after the timeout', (t) => {
  for (const [kind, nota, done] of [
    ['commit', PhaseTwo_CommitFailed_XAER_NOTA_Retryable, GlobalStatus.CommitFailed],
    ['rollback', PhaseTwo_RollbackFailed_XAER_NOTA_Retryable, GlobalStatus.Rollbacked]
  ] as const) {
    const h = new Harness()
    const xid = h.begin(30_000)
    h.register(xid, BranchType.XA)
    h[kind](xid)
    h.answer(nota)
    for (let seconds = 1; seconds <= 90; seconds++) {
      t.not(h.outcome(xid), done)
      h.pass(1000)
      if (h.calls.length > 0) h.answer(nota)
    }
    h.pass(1000)
    if (h.calls.length > 0) h.answer(nota)
    t.is(h.outcome(xid), done)
  }
})

test('a restart takes up at once what was decided: commits, rollbacks, and what is owed to AT', (t) => {
  const h = new Harness()
  const committing = h.begin()
  h.tcc(committing, 'c')
  h.commit(committing)
  const rolling = h.begin()
  h.tcc(rolling, 'r')
  h.rollback(rolling)
  const owed = h.begin()
  h.at(owed, 't:1', 'a')
  h.commit(owed)
  const open = h.begin()
  h.tcc(open, 'o')
  h.restart()
  t.deepEqual(h.calls.map((c) => `${c.kind} ${c.resourceId}`).sort(), ['commit a', 'commit c', 'rollback r'])
  while (h.calls.length > 0) h.answer(h.calls[0]!.kind === 'commit' ? PhaseTwo_Committed : PhaseTwo_Rollbacked)
  t.deepEqual(
    [committing, rolling, owed, open].map((xid) => h.outcome(xid)),
    [GlobalStatus.Committed, GlobalStatus.Rollbacked, GlobalStatus.Committed, GlobalStatus.Begin]
  )
  t.true(h.agrees)
})

slowTest(
  'a slow RM delays nobody else: its calls wait in their own line, bounded, and the next go when some are answered',
  (t) => {
    const h = new Harness()
    const count = MAX_CALLS_PER_RESOURCE + 10
    for (let i = 0; i < count; i++) {
      const xid = h.begin()
      h.tcc(xid, 'slow')
      h.commit(xid)
    }
    t.is(h.calls.length, MAX_CALLS_PER_RESOURCE)
    const xid = h.begin()
    h.tcc(xid, 'quick')
    h.commit(xid)
    t.is(h.calls.at(-1)!.resourceId, 'quick')
    h.calls.unshift(h.calls.pop()!)
    t.is(h.answer(PhaseTwo_Committed)[0]!.globalStatus, GlobalStatus.Committed)
    for (let i = 0; i < count; i++) h.answer(PhaseTwo_Committed)
    t.true(h.atRest)
    t.true(h.agrees)
  }
)

for (const [decision, done] of [
  ['commit', PhaseTwo_Committed],
  ['rollback', PhaseTwo_Rollbacked]
] as const)
  slowTest(`limit: a service that owes too many calls to ${decision} gets no new branch, but all others do`, (t) => {
    const h = new Harness({ packed: IS_LONG, limits: { maxWaiting: 20_000 } })
    const resourceId = 'jdbc:sqlserver://slow;password=secret'
    const register = (xid = h.begin(), resource = resourceId, client = h.client) =>
      h.request({ type: 11, xid, branchType: 1, resourceId: resource, lockKey: '', applicationData: '' }, client)!
    for (let n = 0; n < MAX_CALLS_PER_RESOURCE + MAX_CALLS_IN_LINE; n++) {
      const xid = h.begin()
      register(xid)
      h[decision](xid)
    }
    t.regex(register().msg!, /do not keep up with phase two in service app for resource jdbc:sqlserver:..slow/)
    t.notRegex(register().msg!, /secret/)
    t.is(register(h.begin(), 'other').resultCode, 1)
    t.is(register(h.begin(), resourceId, { ...h.client, applicationId: 'other' }).resultCode, 1)
    h.answer(done)
    t.is(register().resultCode, 1)
    t.true(h.agrees)
  })

function commitMany(h: Harness, length: number): string[] {
  return Array.from({ length }, () => {
    const xid = h.begin()
    h.tcc(xid)
    h.commit(xid)
    return xid
  })
}

test('safety rule 5: a service gets no new branch while the callers in its queue take most of maxWaiting', (t) => {
  const h = new Harness({ packed: false, limits: { maxWaiting: 700 } })
  const isRefused = () => h.register(h.begin(), BranchType.TCC).resultCode === 0
  commitMany(h, MAX_CALLS_PER_RESOURCE + 559)
  h.pass(10_000)
  for (const relieve of [(xid: string) => h.act('pause', xid), () => h.answer(PhaseTwo_Committed)]) {
    t.false(isRefused())
    const [xid] = commitMany(h, 1)
    t.true(isRefused())
    relieve(xid!)
  }
  t.false(isRefused())
})

test('a burst of waiting callers counts against a service only after 5 s', (t) => {
  const h = new Harness({ packed: false, limits: { maxWaiting: 700 } })
  commitMany(h, MAX_CALLS_PER_RESOURCE + 560)
  h.pass(4_999)
  t.is(h.register(h.begin(), BranchType.TCC).resultCode, 1)
  h.pass(1)
  t.is(h.register(h.begin(), BranchType.TCC).resultCode, 0)
})

slowTest('a queued call is no backlog while its transaction is paused', (t) => {
  const h = new Harness({ packed: false, limits: { maxWaiting: 20_000 } })
  const xid = commitMany(h, MAX_CALLS_PER_RESOURCE + MAX_CALLS_IN_LINE).at(-1)!
  const after = (action: 'pause' | 'resume') => h.act(action, xid) && h.register(h.begin(), BranchType.TCC).resultCode
  t.deepEqual([after('pause'), after('resume')], [1, 0])
})

test('new work does not wait behind retries, not even at a new leader', (t) => {
  const h = new Harness({ packed: false })
  for (const _ of commitMany(h, MAX_CALLS_PER_RESOURCE + 1)) h.answer(BranchStatus.PhaseTwo_CommitFailed_Retryable)
  for (const retry of [() => h.pass(1_000), () => h.restart()]) {
    retry()
    t.true(h.calls.length >= MAX_CALLS_PER_RESOURCE)
    t.deepEqual(commitMany(h, 1), [h.calls.at(-1)!.xid])
  }
})

slowTest('limit: an engine that owes too many calls gets no new saga, but its running ones go on', (t) => {
  const h = new Harness({ limits: { maxWaiting: 20_000 } })
  const begin = { type: 1, timeout: 60_000, transactionName: '$Saga_order' }
  const running = h.request(begin)!.xid!
  for (let n = 0; n < MAX_CALLS_PER_RESOURCE + MAX_CALLS_IN_LINE; n++) h.rollback(h.request(begin)!.xid!)
  t.regex(h.request(begin)!.msg!, /do not keep up with phase two in service app/)
  t.regex(h.register(h.begin(), BranchType.SAGA).msg!, /do not keep up with phase two in service app/)
  t.is(h.register(running, BranchType.SAGA).resultCode, 1)
  t.is(h.register(h.begin(), BranchType.TCC).resultCode, 1)
})

slowTest(
  'RMs that answer much get as many calls at a time as they answered in a second; silent ones get no more',
  (t) => {
    const h = new Harness()
    for (let i = 0; i < 4 * MAX_CALLS_PER_RESOURCE; i++) {
      const xid = h.begin()
      h.tcc(xid, 'quick')
      h.commit(xid)
    }
    t.is(h.calls.length, MAX_CALLS_PER_RESOURCE)
    for (let i = 0; i < 2 * MAX_CALLS_PER_RESOURCE; i++) h.answer(PhaseTwo_Committed)
    t.is(h.calls.length, MAX_CALLS_PER_RESOURCE)
    h.pass(1000)
    h.answer(PhaseTwo_Committed)
    t.is(h.calls.length, 2 * MAX_CALLS_PER_RESOURCE - 1)
    h.pass(1000)
    h.answer(PhaseTwo_Committed)
    t.is(h.calls.length, 2 * MAX_CALLS_PER_RESOURCE - 2)
  }
)

slowTest('a slow RM fills the line of its own application, also where ids of applications contain colons', (t) => {
  const h = new Harness()
  const commit = (clientId: string) => {
    const xid = h.begin()
    h.register(xid, BranchType.TCC, { clientId })
    h.commit(xid)
  }
  for (let i = 0; i < MAX_CALLS_PER_RESOURCE + 10; i++) commit('team:slow:10.0.0.1:5000')
  t.is(h.calls.length, MAX_CALLS_PER_RESOURCE)
  commit('team:quick:10.0.0.1:5000')
  t.is(h.calls.length, MAX_CALLS_PER_RESOURCE + 1)
})

longTest('what times out together is spread over ticks: each logs about what one record holds', (t) => {
  const h = new Harness({ packed: IS_LONG })
  const xids = Array.from({ length: 64 }, () => h.begin(1000))
  for (const xid of xids) {
    for (let n = 0; n < 1000; n++) h.report(xid, h.tcc(xid), BranchStatus.PhaseOne_Failed)
  }
  h.now += 2000
  let ticks = 0
  for (; h.fragment.timers.next <= h.now; ticks++) {
    const out = new Outputs()
    h.fragment.step(h.now, { kind: 'tick' }, out)
    const w = new Writer()
    for (const effect of out.effects) writeEffect(w, effect)
    t.true(w.pos <= MAX_RECORD_BYTES, `${w.pos} bytes`)
  }
  t.true(ticks > 1 && ticks < 20, `${ticks} ticks`)
  for (const xid of xids) t.is(h.outcome(xid), GlobalStatus.TimeoutRollbacked)
})

slowTest('what a new leader has to call for thousands of branches is spread over ticks', (t) => {
  const h = new Harness({ packed: IS_LONG })
  for (let i = 0; i < 20; i++) {
    const xid = h.begin()
    for (let n = 0; n < 1000; n++) h.at(xid, `t:${n}`, `r${i}`)
    h.commit(xid)
  }
  const { state } = h
  const f = new Fragment(state, h.fragment.settings)
  state.forget()
  f.lead(h.now)
  const made: number[] = []
  while (f.timers.next <= h.now) {
    const before = f.calls.size
    f.step(h.now, { kind: 'tick' }, new Outputs())
    made.push(f.calls.size - before)
  }
  t.deepEqual(made, [5000, 5000, 5000, 5000])
})
