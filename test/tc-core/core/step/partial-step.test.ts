// A step may fill several log records, and its leader may be lost between two of them. From each such state, the next leader must reach the same end.
import test from 'ava'
import { DEFAULT_LIMITS } from '../../../../tc-core/base/limits.ts'
import { Fragment } from '../../../../tc-core/core/fragment.ts'
import { canSplitBetween, type Effect } from '../../../../tc-core/core/model/effects.ts'
import type { Input } from '../../../../tc-core/core/model/inputs.ts'
import { LockRows, UnlockRows } from '../../../../tc-core/core/model/lock-messages.ts'
import { Snapshot } from '../../../../tc-core/core/snapshot/snapshot.ts'
import { State } from '../../../../tc-core/core/state/state.ts'
import { Outputs } from '../../../../tc-core/core/step/outputs.ts'
import { DEFAULT_SETTINGS, type Settings } from '../../../../tc-core/core/step/settings.ts'
import type { BranchCall } from '../../../../tc-core/link/contract.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { restore } from '../../../support/state.ts'
import { Harness } from '../harness.ts'

const OK = { commit: BranchStatus.PhaseTwo_Committed, rollback: BranchStatus.PhaseTwo_Rollbacked }

/** Takes the step, then leads from each state in which the log may end within it, and runs phase two to its end. */
function* ends(h: Harness, input: Input, settings: Partial<Settings> = {}) {
  const chunks: Buffer[] = []
  const snapshot = new Snapshot(h.state)
  for (let chunk = snapshot.next(); chunk; chunk = snapshot.next()) chunks.push(chunk)
  const out = new Outputs()
  h.fragment.step(h.now, input, out)
  const effects: readonly Effect[] = out.effects
  for (let length = 0; length <= effects.length; length++) {
    if (length > 0 && length < effects.length && !canSplitBetween(effects[length - 1]!, effects[length]!)) continue
    const state = new State(0, DEFAULT_LIMITS)
    restore(state, chunks)
    for (const effect of effects.slice(0, length)) state.apply(effect)
    state.led()
    yield { state, length, of: effects.length, after: (called?: Called) => finished(state, h.now, settings, called) }
  }
}

type Called = (call: BranchCall) => void

function finished(state: State, start: number, settings: Partial<Settings>, called?: Called): State {
  const f = new Fragment(state, { ...DEFAULT_SETTINGS, limits: DEFAULT_LIMITS, ...settings })
  let now = start
  f.lead(now)
  for (let n = 0; n < 10_000 && f.timers.next < Number.POSITIVE_INFINITY; n++) {
    now = Math.max(now, f.timers.next)
    const out = new Outputs()
    f.step(now, { kind: 'tick' }, out)
    for (let call = out.calls.shift(); call; call = out.calls.shift()) {
      called?.(call.call)
      f.step(now, { kind: 'answered', call: call.call.id, branchStatus: OK[call.call.kind] }, out)
    }
  }
  return state
}

/** A transaction with rows, branches to call, and branches that phase two skips. */
function transaction(h: Harness): string {
  const xid = h.begin(30_000)
  for (let n = 0; n < 6; n++) {
    const branch = h.at(xid, `t:${n},${n + 1}`)
    if (n % 3 !== 0) h.report(xid, branch, BranchStatus.PhaseOne_Failed)
  }
  const failed = h.tcc(xid)
  h.report(xid, failed, BranchStatus.PhaseOne_Failed)
  return xid
}

for (const [name, type, outcome] of [
  ['commit', 7, GlobalStatus.Committed],
  ['rollback', 9, GlobalStatus.Rollbacked]
] as const) {
  test(`a ${name} that is cut off between two of its records ends as it was decided`, (t) => {
    const h = new Harness()
    const xid = transaction(h)
    const request = { client: h.client, message: { type, xid, extraData: '' } as never }
    let cuts = 0
    for (const { length, after } of ends(h, { kind: 'request', request })) {
      const state = after()
      // If the log has nothing of the step, nobody was told of the decision, and the transaction times out.
      t.is(state.outcome(xid), length === 0 ? GlobalStatus.TimeoutRollbacked : outcome, `after ${length} effects`)
      t.is(state.locks.count, 0)
      t.is(state.sessions.size, 0)
      cuts++
    }
    t.true(cuts > 4)
  })
}

for (const [status, wanted, called] of [
  [GlobalStatus.Committed, GlobalStatus.Committed, 'commit'],
  [GlobalStatus.Rollbacked, GlobalStatus.Rollbacked, 'rollback']
] as const) {
  test(`a saga with branches of other modes, whose engine reports ${status}, ends so wherever the log does`, (t) => {
    const h = new Harness()
    const xid = h.begin(30_000, '$Saga_order')
    for (let n = 0; n < 2; n++) h.register(xid, BranchType.SAGA, { resourceId: 'order#group' })
    h.tcc(xid, 'tcc')
    h.at(xid, 't:1', 'at')
    h.register(xid, BranchType.SAGA, { resourceId: 'order#group' })
    const message = { type: 17, xid, extraData: '', globalStatus: status } as never
    const input: Input = { kind: 'request', request: { client: h.client, message } }
    for (const { length, after } of ends(h, input)) {
      const calls: string[] = []
      const state = after((call) => calls.push(`${call.resourceId} ${call.kind}`))
      if (length === 0) continue
      t.is(state.outcome(xid), wanted, `after ${length} effects`)
      t.true(calls.includes(`tcc ${called}`))
      t.false(calls.includes(`order#group ${called}`), 'the steps are called as a whole, or not at all')
      t.is(state.locks.count, 0)
    }
  })
}

test('a transaction with the name of a saga and branches of other modes only is never left to an engine', (t) => {
  for (const [type, status] of [
    [7, OK.commit],
    [9, OK.rollback]
  ] as const) {
    const h = new Harness()
    const xid = h.begin(30_000, '$Saga_order')
    h.report(xid, h.at(xid, 't:1', 'at'), BranchStatus.PhaseOne_Failed)
    h.tcc(xid, 'tcc')
    h.request({ type, xid, extraData: '' })
    for (const { after } of ends(h, { kind: 'answered', call: h.calls[0]!.id, branchStatus: status })) {
      const state = after((call) => t.true(call.branchId > 0n, `${call.resourceId} is called`))
      t.is(state.sessions.size, 0)
    }
  }
})

test('transactions that time out together: each ends, wherever the log does', (t) => {
  const h = new Harness()
  const xids = Array.from({ length: 4 }, () => {
    const xid = h.begin(1000)
    for (let n = 0; n < 3; n++) h.report(xid, h.at(xid, `${xid}:${n}`), BranchStatus.PhaseOne_Failed)
    return xid
  })
  h.now += 2000
  for (const { after } of ends(h, { kind: 'tick' })) {
    const state = after()
    for (const xid of xids) t.is(state.outcome(xid), GlobalStatus.TimeoutRollbacked)
    t.is(state.locks.count, 0)
  }
})

test('a branch whose rows a home refused is there with its rows, or is not there', (t) => {
  const settings = { homes: { of: (_: string, table: string) => (table === 'here' ? 0 : 1) } }
  const h = new Harness(settings)
  const xid = h.begin()
  const message = { type: 11, xid, branchType: BranchType.AT, resourceId: 'r', lockKey: 'here:1;away:1' }
  const out = new Outputs()
  const request = { client: h.client, message: { ...message, applicationData: '' } as never, idempotencyKey: 7n }
  h.fragment.step(h.now, { kind: 'request', request }, out)
  const question = out.sends[0]!.message
  if (question.type !== LockRows.code) return t.fail()
  const { term, round } = question
  const refusal = { type: 2, term, round, locked: false, row: 'away:1', holder: 'x', holderBranchId: 1n } as const
  const input: Input = { kind: 'home-message', from: 1, term: 1, message: { ...refusal, rollbacking: false } }
  const states = [...ends(h, input, settings)]
  t.is(states.length, 2)
  for (const { state } of states) {
    const branch = state.sessions.get(xid)!.branches[0]
    t.is(branch?.homes.length ?? 0, state.locks.count)
  }
})

test('rows that a home frees for many branches are free up to where the log ends', (t) => {
  const h = new Harness()
  const branchIds = Array.from({ length: 5 }, (_, n) => BigInt(n + 1))
  for (const branchId of branchIds) {
    const lock = {
      type: LockRows.code,
      term: 1,
      round: 1,
      xid: 'x:1:1',
      branchId,
      resourceId: 'r',
      lockKey: `t:${branchId}`,
      layout: 0,
      mayWait: false
    }
    h.step({ kind: 'home-message', from: 1, term: 1, message: lock })
  }
  const message = { type: UnlockRows.code, xid: 'x:1:1', branchIds }
  const left = [...ends(h, { kind: 'home-message', from: 1, term: 1, message })].map(({ state }) => state.locks.count)
  t.deepEqual(left, [5, 4, 3, 2, 1, 0])
})
