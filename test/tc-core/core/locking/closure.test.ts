// A fragment that the cluster has closed: transactions go on, and none begins until a later decision.
import test from 'ava'
import { Snapshot } from '../../../../tc-core/core/snapshot/snapshot.ts'
import { State } from '../../../../tc-core/core/state/state.ts'
import { NOT_NOW } from '../../../../tc-core/core/step/answers.ts'
import { GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { restore, stateHash } from '../../../support/state.ts'
import { Harness } from '../harness.ts'

const BEGIN = { type: 1, timeout: 60_000, transactionName: 'tx' }

function decide(h: Harness, decision: number, closed: boolean): number {
  h.step({ kind: 'closure', decision, closed })
  return h.effects.length
}

test('a closed fragment completes its transactions and takes no others', (t) => {
  const h = new Harness()
  const xid = h.begin()
  t.is(decide(h, 3, true), 1)
  t.is(h.request(BEGIN)!.type, NOT_NOW.type)
  t.is(h.state.sessions.size, 1)
  t.is(h.request({ type: 7, xid, extraData: '' })!.globalStatus, GlobalStatus.Committed)
  t.is(h.state.sessions.size, 0)
  t.is(decide(h, 4, false), 1)
  h.begin()
})

test('a leader that has not read the newest decision cannot open the fragment', (t) => {
  const h = new Harness()
  t.is(decide(h, 2, false), 0, 'a fragment is open without a record')
  decide(h, 5, true)
  t.is(decide(h, 4, false), 0)
  t.is(decide(h, 5, true), 0)
  t.is(h.request(BEGIN)!.type, NOT_NOW.type)
  t.is(decide(h, 7, true), 1, 'between the two it may have been open')
  t.is(decide(h, 6, false), 0)
  t.deepEqual(h.state.closure, { decision: 7, closed: true })
})

test('a snapshot has the decision', (t) => {
  const h = new Harness()
  decide(h, 5, true)
  h.state.watch = null
  const snapshot = new Snapshot(h.state)
  const chunks: Buffer[] = []
  for (let chunk = snapshot.next(); chunk; chunk = snapshot.next()) chunks.push(chunk)
  const state = new State(0, h.fragment.settings.limits)
  restore(state, chunks)
  t.deepEqual(state.closure, { decision: 5, closed: true })
  t.is(stateHash(state), stateHash(h.state))
})
