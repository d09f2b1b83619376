// What operators can do to a transaction, in every status: the plan, the act, and that both say and do the same.
import test from 'ava'
import { MAX_COMPARED } from '../../../../tc-core/core/operator/plan.ts'
import { Snapshot } from '../../../../tc-core/core/snapshot/snapshot.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { longTest } from '../../../support/long-test.ts'
import { stateHash } from '../../../support/state.ts'
import { Harness, type HarnessOptions } from '../harness.ts'
import { fromChunks } from '../leaders.ts'

const {
  PhaseTwo_CommitFailed_Retryable,
  PhaseTwo_CommitFailed_Unretryable,
  PhaseTwo_Rollbacked,
  PhaseTwo_RollbackFailed_Retryable,
  PhaseTwo_RollbackFailed_Unretryable
} = BranchStatus

const TIMEOUT = 15_000
const HOUR = 3_600_000

/** A rollback of three AT branches that was given up at the second one. */
function stuck(options: HarnessOptions = {}): { h: Harness; xid: string; branches: readonly string[] } {
  const h = new Harness(options)
  const xid = h.begin()
  const branches = ['a', 'b', 'c'].map((resource) => String(h.at(xid, 't:1,2', resource)))
  h.rollback(xid)
  h.answer(PhaseTwo_Rollbacked)
  h.answer(PhaseTwo_RollbackFailed_Unretryable)
  return { h, xid, branches }
}

test('mark a branch: its rows are free, and the rollback goes on with the branches before it', (t) => {
  const { h, xid, branches } = stuck()
  t.is(h.status(xid), GlobalStatus.RollbackFailed)
  t.is(h.state.sessions.get(xid)!.branches[1]!.status, PhaseTwo_RollbackFailed_Unretryable)
  t.is(h.state.locks.count, 4)
  const action = { branch: branches[1]!, outcome: 'rolled-back' } as const
  const plan = h.plan('mark', xid, action)
  t.like(plan, {
    refused: null,
    dangerous: true,
    rowCount: 2,
    status: { before: 'RollbackFailed', after: 'RollbackRetrying' }
  })
  t.deepEqual(
    plan.branches.map(({ fate, remains }) => [fate, remains]),
    [
      ['called', 'nothing'],
      ['forgotten', 'changes']
    ]
  )
  t.is(h.state.locks.count, 4)
  t.deepEqual(h.act('mark', xid, action), plan)
  t.is(h.state.locks.count, 2)
  t.is(h.status(xid), GlobalStatus.RollbackRetrying)
  t.is(h.calls[0]!.resourceId, 'a')
  h.answer(PhaseTwo_Rollbacked)
  t.is(h.outcome(xid), GlobalStatus.Rollbacked)
  t.true(h.atRest)
  t.true(h.agrees)
})

test('a released row stays free after a restart, also in a table with a long name, and the others stay locked', (t) => {
  for (const table of ['t', 't'.repeat(30_000)]) {
    const h = new Harness()
    const xid = h.begin()
    // The common row is held by two branches, and one key is named twice.
    for (const lockKey of [`${table}:1,2,2`, `${table}:1,a;b`]) h.at(xid, lockKey)
    h.rollback(xid)
    h.answer(PhaseTwo_RollbackFailed_Unretryable)
    const release = (key: string) => h.act('release', xid, { row: { resource: 'r', table, key } })
    t.is(release('1').branches.length, 2)
    t.is(release('1').refused!.code, 'row-not-held')
    t.is(h.state.locks.count, 2)
    for (const restarted of [false, true]) {
      if (restarted) h.restart()
      t.true(h.agrees)
      t.true(h.lockable('', `${table}:1`))
      t.false(h.lockable('', `${table}:2`))
      t.false(h.lockable('', `${table}:a;b`))
    }
    t.is(release('a;b').refused, null)
    t.true(h.lockable('', `${table}:a;b`))
    h.pass(TIMEOUT)
    h.act('mark', xid, { outcome: 'rolled-back' })
    t.true(h.atRest)
    t.true(h.agrees)
  }
})

test('a row is released by the name of its resource that people see, which has no password', (t) => {
  const resource = 'root:secret@tcp(db:3306)/shop'
  const h = new Harness()
  const xid = h.begin()
  h.at(xid, 't:1', resource)
  h.rollback(xid)
  h.answer(PhaseTwo_RollbackFailed_Unretryable)
  const release = (name: string) => h.act('release', xid, { row: { resource: name, table: 't', key: '1' } })
  t.is(release('root:***@tcp(db:3306)/bank').refused!.code, 'row-not-held')
  t.is(release('root:***@tcp(db:3306)/shop').refused, null)
  t.is(h.state.locks.count, 0)
})

test('retry: one real pass, long after the time for retries, also if the leader is lost before', (t) => {
  for (const isLost of [false, true]) {
    const { h, xid } = stuck({ maxRollbackRetryTimeout: 60_000 })
    h.pass(HOUR)
    h.act('retry', xid)
    t.is(h.outcome(xid), GlobalStatus.RollbackRetrying)
    if (isLost) h.restart()
    t.is(h.calls.length, 1)
    h.answer(PhaseTwo_RollbackFailed_Retryable)
    h.pass(2000)
    t.deepEqual(h.calls, [])
    t.is(h.outcome(xid), GlobalStatus.RollbackRetryTimeout, 'one pass only')
  }
})

test('mark and give-up wait for an RM that may answer in time, and say how long', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.at(xid, 't:1', 'a')
  const branch = String(h.at(xid, 't:2', 'b'))
  h.rollback(xid)
  h.pass(5_000)
  const refused = () => [
    h.act('mark', xid, { outcome: 'rolled-back' }).refused?.text,
    h.act('mark', xid, { outcome: 'rolled-back', branch }).refused?.text,
    h.act('give-up', xid).refused?.text
  ]
  const text =
    'An RM is at work on a call. Pause the transaction, so that no RM is called again. Try again in 10 s, or when it has answered.'
  t.deepEqual(refused(), [text, text, text])
  h.act('pause', xid)
  t.regex(refused()[0]!, /^An RM is at work on a call. Try again/)
  h.pass(10_000)
  t.is(h.act('mark', xid, { outcome: 'rolled-back', branch }).refused, null)
  t.is(h.outcome(xid), GlobalStatus.StopRollbackOrRollbackRetry, 'it stays paused')
  t.true(h.lockable('', 't:2', 'b'))
  h.act('give-up', xid)
  t.true(h.atRest)
})

test('give-up: what remains in each database, and that a TM learns the outcome that was decided', (t) => {
  const modes = { AT: 0, TCC: 1, XA: 3, SAGA_ANNOTATION: 4 }
  const expected = {
    commit: ['undo-log', 'reserved', 'prepared', 'nothing'],
    rollback: ['changes', 'reserved', 'prepared', 'changes']
  }
  for (const kind of ['commit', 'rollback'] as const) {
    const h = new Harness()
    const xid = h.begin()
    for (const mode of Object.values(modes)) h.register(xid, mode, { lockKey: 't:1' })
    h[kind](xid)
    h.answer(kind === 'commit' ? PhaseTwo_CommitFailed_Unretryable : PhaseTwo_RollbackFailed_Unretryable)
    const plan = h.act('give-up', xid)
    t.true(plan.dangerous)
    t.deepEqual(
      plan.branches.map(({ mode, remains }) => [mode, remains]),
      Object.keys(modes).map((mode, i) => [mode, expected[kind][i]])
    )
    const outcome = kind === 'commit' ? GlobalStatus.Committed : GlobalStatus.Rollbacked
    t.is(h.rollback(xid)!.globalStatus, outcome)
    t.is(h.commit(xid)!.globalStatus, kind === 'commit' ? outcome : GlobalStatus.TimeoutRollbacked)
    t.true(h.atRest)
  }
})

test('undo logs that nobody deletes are harmless; a rollback after its rows were free is dangerous', (t) => {
  const h = new Harness({ rollbackFailedUnlockEnable: true })
  const [one, two] = [h.begin(), h.begin()]
  h.at(one, 't:1')
  h.commit(one)
  h.answer(PhaseTwo_CommitFailed_Retryable)
  t.false(h.act('give-up', one).dangerous)
  h.at(two, 't:1')
  h.rollback(two)
  h.answer(PhaseTwo_RollbackFailed_Unretryable)
  t.true(h.lockable('', 't:1'))
  t.true(h.plan('retry', two).dangerous)
  t.false(stuck().h.plan('retry', stuck().xid).dangerous)
})

test('a rollback by an operator: like a timeout, with its cause', (t) => {
  const h = new Harness()
  const [xid, empty] = [h.begin(), h.begin()]
  h.tcc(xid)
  h.act('rollback', xid)
  h.act('rollback', empty)
  t.is(h.status(xid), GlobalStatus.TimeoutRollbacking)
  t.deepEqual(h.state.sessions.get(xid)!.notes!.cause, { kind: 'operator', by: 'ann', reason: 'a test' })
  t.is(h.commit(xid)!.globalStatus, GlobalStatus.TimeoutRollbacking)
  t.is(h.outcome(empty), GlobalStatus.TimeoutRollbacked)
  h.answer(PhaseTwo_Rollbacked)
  t.is(h.commit(xid)!.globalStatus, GlobalStatus.TimeoutRollbacked)
  t.true(h.atRest)
})

test('who acts and why is logged, and noted at the transaction', (t) => {
  const { h, xid, branches } = stuck()
  h.notes.length = 0
  h.act('mark', xid, { branch: branches[1]!, outcome: 'rolled-back' })
  t.deepEqual(h.notes, [
    `Global transaction[${xid}] RollbackFailed -> RollbackRetrying, mark branch ${branches[1]} by ann: a test`
  ])
  t.like(h.state.sessions.get(xid)!.notes!.list.at(-1), {
    kind: 'action',
    branchId: BigInt(branches[1]!),
    text: 'mark by ann: a test'
  })
})

test('what cannot be read or done is refused with a code, and changes nothing', (t) => {
  const { h, xid, branches } = stuck()
  const other = h.begin()
  const act = { ask: 'act', actor: { by: 'ann', reason: 'a test' } }
  const mark = { action: 'mark', xid, outcome: 'rolled-back' }
  const release = { action: 'release', xid }
  const cases: [code: string, request: unknown][] = [
    ['invalid', ''],
    ['invalid', '{'],
    ['invalid', null],
    ['invalid', []],
    ['invalid', { ask: 'eat' }],
    ['invalid', { ask: 'plan' }],
    ['invalid', { ask: 'plan', action: { action: 'toString', xid } }],
    ['invalid', { ask: 'plan', action: { action: 'retry' } }],
    ['invalid', { ask: 'plan', action: { action: 'retry', xid: 5 } }],
    ['invalid', { ask: 'act', action: { action: 'retry', xid } }],
    ['invalid', { ask: 'act', action: { action: 'retry', xid }, actor: { by: 'ann', reason: ' ' } }],
    ['invalid', { ...act, action: { action: 'mark', xid } }],
    ['invalid', { ...act, action: { ...mark, branch: 'x' } }],
    ['invalid', { ...act, action: { ...mark, branch: 7 } }],
    ['invalid', { ...act, action: release }],
    ['invalid', { ...act, action: { ...release, row: { resource: 'a', table: 't' } } }],
    ['unknown-transaction', { ...act, action: { action: 'retry', xid: '__proto__' } }],
    ['wrong-status', { ...act, action: { action: 'pause', xid } }],
    ['wrong-status', { ...act, action: { action: 'retry', xid: other } }],
    ['decided-otherwise', { ...act, action: { ...mark, outcome: 'committed' } }],
    ['unknown-branch', { ...act, action: { ...mark, branch: branches[2] } }],
    ['unknown-branch', { ...act, action: { ...mark, branch: '9'.repeat(19) } }],
    ['row-not-held', { ...act, action: { ...release, row: { resource: 'a', table: 't', key: '9' } } }]
  ]
  const before = stateHash(h.state)
  for (const [code, request] of cases) {
    const json = typeof request === 'string' ? request : JSON.stringify(request)
    const answer = h.request({ type: 1001, json })!
    t.is(JSON.parse(answer.json!).refused?.code, code, json)
    t.is(answer.release, 'confirmed')
  }
  t.is(stateHash(h.state), before)
  h.act('give-up', xid)
  t.like(h.act('retry', xid), { refused: { code: 'ended' }, status: { before: 'Rollbacked' } })
})

test('XA whose prepare failed is not committed, however often an operator retries: its database forgot it because it was rolled back', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const branchId = h.register(xid, BranchType.XA).branchId!
  h.commit(xid)
  h.calls.length = 0
  h.report(xid, branchId, BranchStatus.PhaseOne_PrepareFailed)
  h.pass(HOUR)
  for (let n = 0; n < 3; n++) {
    if (n > 0) t.is(h.act('retry', xid).refused, null)
    h.answer(BranchStatus.PhaseTwo_CommitFailed_XAER_NOTA_Retryable)
    t.is(h.outcome(xid), GlobalStatus.CommitFailed)
    h.restart()
  }
})

test('a row is released while a snapshot is written: the snapshot has the state of its beginning', (t) => {
  const { h, xid } = stuck()
  const before = stateHash(h.state)
  const snapshot = new Snapshot(h.state, 64)
  h.act('release', xid, { row: { resource: 'a', table: 't', key: '1' } })
  const chunks: Buffer[] = []
  for (let chunk = snapshot.next(); chunk; chunk = snapshot.next()) chunks.push(chunk)
  t.is(stateHash(fromChunks(0, chunks)), before)
  t.true(h.agrees)
})

longTest('limit: a plan names 300 branches and 100 rows, with short names, and counts all rows', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const long = 'x'.repeat(30_000)
  for (let n = 0; n < 301; n++) h.at(xid, `${long}:${n}${long}`, long)
  h.rollback(xid)
  h.answer(PhaseTwo_RollbackFailed_Unretryable)
  const first = String(h.state.sessions.get(xid)!.branches[0]!.branchId)
  const one = h.plan('mark', xid, { outcome: 'rolled-back', branch: first })
  t.is(one.branches.length, 300)
  t.like(one.branches[0], { id: first, fate: 'forgotten' })
  const all = h.plan('give-up', xid)
  t.is(all.rowCount, 301)
  t.is(all.rows.length, 100)
  t.true(JSON.stringify(all).length < 250_000)
})

test(`limit: the rows of a transaction are compared with each other up to ${MAX_COMPARED} of them`, (t) => {
  for (const [count, shared] of [
    [MAX_COMPARED, 1],
    [MAX_COMPARED + 2, 2]
  ] as const) {
    const h = new Harness()
    const xid = h.begin()
    // One row is held by both branches.
    for (const first of [1, count / 2])
      h.at(xid, `t:${Array.from({ length: count / 2 }, (_, n) => first + n).join(',')}`)
    h.rollback(xid)
    h.answer(PhaseTwo_RollbackFailed_Unretryable)
    t.false(h.plan('retry', xid).dangerous)
    const plan = h.plan('give-up', xid)
    t.is(plan.rowCount, count - 2 + shared)
    t.is(plan.rows.length, 100)
    h.act('release', xid, { row: { resource: 'r', table: 't', key: '7' } })
    t.true(h.plan('retry', xid).dangerous, 'others may have changed the row since')
  }
})

test('mark and give-up also wait for an RM that the previous leader may have called', (t) => {
  const { h, xid } = stuck()
  h.restart()
  t.regex(h.act('give-up', xid).refused!.text, /Try again in 15 s/)
  t.is(h.act('mark', xid, { outcome: 'rolled-back' }).refused!.code, 'busy')
  h.pass(TIMEOUT)
  t.is(h.act('give-up', xid).refused, null)
  t.true(h.atRest)
})

test('they also wait for a branch that the previous leader may have called, though another one comes first now', (t) => {
  const h = new Harness()
  const xid = h.begin()
  for (const resource of ['a', 'b']) h.at(xid, 't:1', resource)
  h.rollback(xid)
  // The RM of `b` answers, and that of `a` is called. The log has neither.
  h.restart()
  t.is(h.act('pause', xid).refused, null)
  h.answer(PhaseTwo_Rollbacked)
  t.is(h.act('give-up', xid).refused?.code, 'busy')
  h.pass(TIMEOUT)
  t.is(h.act('give-up', xid).refused, null)
  t.true(h.atRest)
})

test('what failed after a timeout stays one that timed out', (t) => {
  const h = new Harness()
  const xids = [h.begin(), h.begin()]
  for (const xid of xids) h.tcc(xid)
  h.pass(60_001)
  for (const _ of xids) h.answer(PhaseTwo_RollbackFailed_Unretryable)
  t.is(h.act('retry', xids[0]!).status.after, 'TimeoutRollbackRetrying')
  h.answer(PhaseTwo_Rollbacked)
  h.act('give-up', xids[1]!)
  for (const xid of xids) t.is(h.outcome(xid), GlobalStatus.TimeoutRollbacked)
})

test("mark: a saga's steps only together, and its branches of other modes alone", (t) => {
  const h = new Harness()
  const xid = h.begin()
  const step = String(h.register(xid, BranchType.SAGA).branchId)
  const other = String(h.tcc(xid))
  h.rollback(xid)
  h.answer(PhaseTwo_RollbackFailed_Unretryable)
  const outcome = 'rolled-back'
  t.is(h.act('mark', xid, { outcome, branch: step }).refused!.code, 'saga-step')
  t.is(h.act('mark', xid, { outcome, branch: other }).refused, null)
  t.is(h.calls[0]!.branchId, -1n)
  h.answer(PhaseTwo_Rollbacked)
  t.true(h.atRest)
})
