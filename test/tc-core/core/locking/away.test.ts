// The debts of a transaction to homes in other fragments, seen from outside: messages in batches, and each end counted once.
import test from 'ava'
import { DEFAULT_LIMITS, MAX_BRANCH_IDS } from '../../../../tc-core/base/limits.ts'
import { Fragment } from '../../../../tc-core/core/fragment.ts'
import type { Input } from '../../../../tc-core/core/model/inputs.ts'
import {
  type HomeMessage,
  LockResult,
  LockRows,
  RowsFreed,
  UnlockRows
} from '../../../../tc-core/core/model/lock-messages.ts'
import { State } from '../../../../tc-core/core/state/state.ts'
import { Outputs } from '../../../../tc-core/core/step/outputs.ts'
import { DEFAULT_SETTINGS } from '../../../../tc-core/core/step/settings.ts'
import { NodeMetrics } from '../../../../tc-core/replica/common/metrics.ts'
import { GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { clientOf } from '../harness.ts'

const XID = '127.0.0.1:8091:2'

/** A fragment whose rows are all guarded by fragment 1, and a transaction with this many branches. */
function begun(branches: number) {
  const state = new State(0, DEFAULT_LIMITS)
  const limits = { ...DEFAULT_LIMITS, maxBranches: 10_000 }
  const fragment = new Fragment(state, { ...DEFAULT_SETTINGS, limits, homes: { of: () => 1 } })
  fragment.lead(1, 1)
  const step = (input: Input) => {
    const out = new Outputs()
    fragment.step(1, input, out)
    return out
  }
  const client = clientOf('2.0.0')
  const ask = (message: object) =>
    step({ kind: 'request', request: { client, message: message as never, proposed: XID } })
  const between = (message: HomeMessage) => step({ kind: 'home-message', from: 1, term: 1, message })
  ask({ type: 1, timeout: 60_000, transactionName: 'tx' })
  const none = { row: '', holder: '', holderBranchId: 0n, rollbacking: false }
  for (let n = 0; n < branches; n++) {
    const { sends } = ask({
      type: 11,
      xid: XID,
      branchType: 0,
      resourceId: 'r',
      lockKey: `t:${n}`,
      applicationData: ''
    })
    const { message } = sends.find((send) => send.message.type === LockRows.code)!
    if (message.type === LockRows.code) {
      between({ type: LockResult.code, term: 1, round: message.round, locked: true, ...none })
    }
  }
  return { state, step, ask, between }
}

function told({ sends }: Outputs): bigint[][] {
  return sends.flatMap(({ message }) => (message.type === UnlockRows.code ? [[...message.branchIds]] : []))
}

test('limit: branches of which a home is told in one message, and confirms in one effect', (t) => {
  const { state, ask, between } = begun(MAX_BRANCH_IDS + 1)
  const parts = told(ask({ type: 7, xid: XID, extraData: '' }))
  t.deepEqual(
    parts.map(({ length }) => length),
    [MAX_BRANCH_IDS, 1]
  )
  for (const branchIds of parts) between({ type: RowsFreed.code, xid: XID, branchIds })
  t.is(state.sessions.get(XID)!.debts.length, 0)
})

for (const first of ['RM', 'home'] as const) {
  test(`the end of a transaction tells how it came to it, when the ${first} is the first to answer`, (t) => {
    const { state, step, ask, between } = begun(1)
    const figures = new NodeMetrics()
    const out = ask({ type: 7, xid: XID, extraData: '' })
    figures.stepped(out, state, 1)
    const steps = [
      () => step({ kind: 'answered', call: out.calls[0]!.call.id, branchStatus: 5 }),
      () => between({ type: RowsFreed.code, xid: XID, branchIds: told(out)[0]! })
    ]
    const ended = (first === 'RM' ? steps : steps.reverse()).flatMap((next) => {
      const after = next()
      figures.stepped(after, state, 1)
      return after.ended
    })
    t.deepEqual(
      ended.map(({ before, status }) => [before, status]),
      [[GlobalStatus.AsyncCommitting, GlobalStatus.Committed]]
    )
    t.is(state.sessions.size, 0)
    const counts = figures.families('node', () => [])[0]!.samples()
    const counted = (status: string) =>
      counts.find(({ labels }) => labels.meter === 'counter' && labels.status === status)
    t.is(counted('committed')!.value, 1)
    t.is(counted('AfterCommitted')!.value, 1)
  })
}
