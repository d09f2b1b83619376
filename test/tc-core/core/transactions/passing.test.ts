// In a rollback, the actions of our client pass a saga step whose compensation has failed.
import test from 'ava'
import { HTTP_APPLICATION } from '../../../../tc-core/wire/client-id.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { NOT_YET } from '../../../../tc-core/wire/own-client.ts'
import { Harness } from '../harness.ts'

const { PhaseTwo_Rollbacked: DONE, PhaseTwo_RollbackFailed_Retryable: FAILED } = BranchStatus
const dataOf = (role?: string) => JSON.stringify({ actionContext: { input: { role: 'action' } }, role })

/** A branch of a kind is registered with these fields. The other kinds are roles. */
const KINDS: Record<string, { type?: number; applicationData?: string; clientId?: string }> = {
  key: { applicationData: dataOf() },
  at: { type: BranchType.AT },
  xa: { type: BranchType.XA },
  http: { clientId: `${HTTP_APPLICATION}:10.0.0.1:1` },
  broken: { applicationData: '{"role"' },
  withdrawn: {}
}

/** The resource of each branch is its place. */
function order(kinds: string, end: 'commit' | 'rollback' = 'rollback') {
  const h = new Harness()
  const xid = h.begin()
  for (const [place, kind] of kinds.split(' ').entries()) {
    const { type = BranchType.TCC, ...fields } = KINDS[kind] ?? { applicationData: dataOf(kind) }
    const { branchId } = h.register(xid, type, { resourceId: `${place}`, applicationData: dataOf('action'), ...fields })
    if (kind === 'withdrawn') h.report(xid, branchId!, BranchStatus.PhaseOne_Failed)
  }
  h[end](xid)
  /** Answers the calls of a pass, and returns the places of their branches. */
  const serve = (...failing: number[]) => {
    const called: number[] = []
    while (h.calls.length > 0) {
      called.push(Number(h.calls[0]!.resourceId))
      h.answer(failing.includes(called.at(-1)!) ? FAILED : DONE)
    }
    return called
  }
  return { h, xid, serve }
}

/** The branches that are called while the last one fails. */
const CASES: Record<string, number[]> = {
  'key action outerAction step': [3, 2, 1],
  'action action innerStep': [2, 1, 0],
  'action outerAction innerStep': [2],
  'action withdrawn step': [2, 0],
  'withdrawn action step': [2, 1],
  'action step step': [2],
  'action action': [1],
  'action key': [1],
  'action at step': [2],
  'action http step': [2],
  'action broken step': [2],
  'at action step': [2, 1]
}

for (const [kinds, expected] of Object.entries(CASES)) {
  test(`while the last of "${kinds}" fails, ${expected} are called, and a new leader does the rest`, (t) => {
    const { h, xid, serve } = order(kinds)
    const [last] = expected as [number]
    t.deepEqual(serve(last), expected)
    t.is(h.outcome(xid), GlobalStatus.RollbackRetrying)
    h.pass(1_000)
    t.deepEqual(serve(last), [last])
    h.restart()
    const rest = [...kinds.split(' ').entries()].filter(([n, kind]) => kind !== 'withdrawn' && !expected.includes(n))
    t.deepEqual(serve(), [last, ...rest.map(([place]) => place).reverse()])
    t.is(h.outcome(xid), GlobalStatus.Rollbacked)
    t.true(h.atRest && h.agrees)
  })
}

test('no action passes an XA branch or another action that has failed', (t) => {
  for (const [kinds, later] of [
    ['action xa step', [1, 2]],
    ['action action step', [2, 1]]
  ] as const) {
    const { h, serve } = order(kinds)
    serve(1, 2)
    h.pass(1_000)
    t.deepEqual(serve(1, 2), [...later])
  }
})

test('the TM hears of the failure at once, and the step is passed if it hangs or has no RM', (t) => {
  const failing = order('action step')
  t.like(failing.h.answer(FAILED), [{ globalStatus: GlobalStatus.RollbackRetrying }])
  const away = order('action step')
  away.h.fail('not-connected')
  t.deepEqual(away.serve(), [0])

  const { h, xid, serve } = order('action step')
  const hanging = h.calls.shift()!
  h.pass(15_000)
  t.deepEqual(serve(0), [0])
  h.pass(1_000)
  t.like(h.calls, [{ resourceId: '0' }], 'the action is retried while the step rests')
  h.step({ kind: 'answered', call: hanging.id, branchStatus: DONE })
  t.deepEqual([serve(), h.outcome(xid)], [[0], GlobalStatus.Rollbacked])
})

test('nothing passes a step that says "not yet" or needs an operator, nor one whose commit fails', (t) => {
  const waiting = order('action step')
  waiting.h.step({ kind: 'answered', call: waiting.h.calls.shift()!.id, branchStatus: FAILED, text: `${NOT_YET}busy` })
  const refusing = order('action step')
  refusing.h.answer(BranchStatus.PhaseTwo_RollbackFailed_Unretryable)
  const committing = order('step action', 'commit')
  committing.h.answer(BranchStatus.PhaseTwo_CommitFailed_Retryable)
  for (const { serve } of [waiting, refusing, committing]) t.deepEqual(serve(), [])
})
