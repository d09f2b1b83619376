// What the leader notes of a transaction stays small, however long something goes wrong.
import test from 'ava'
import type { Session } from '../../../../tc-core/core/model/global-session.ts'
import { branchCount } from '../../../../tc-core/core/step/branches.ts'
import { BranchStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { Harness } from '../harness.ts'
import { holds, open, scripted } from '../script.ts'

const DAY = 86_400_000

function notesOf(session: Session | undefined) {
  const notes = session?.notes
  if (!notes) throw new Error('nothing was noted')
  return notes
}

test('branches that fail in turn for days have one note each, with the last time', (t) => {
  const h = new Harness({ retryPeriod: 60_000 })
  const xid = h.begin()
  for (const resource of ['a', 'b', 'c']) h.at(xid, 't:1', resource)
  h.commit(xid)
  const until = h.now + DAY
  while (h.now < until) {
    while (h.calls.length > 0) h.fail('not-connected')
    h.pass(60_000)
  }
  const { list, attempts } = notesOf(h.state.live(xid))
  t.is(list.length, 3)
  t.true(attempts > 3 * 1000)
  t.is(
    list.reduce((sum, { times }) => sum + times, 0),
    attempts
  )
  t.true(list.every(({ at }) => at > until - 200_000))
})

test('each action of an operator has its own note', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.at(xid, 't:1')
  h.rollback(xid)
  for (const action of ['pause', 'resume', 'pause', 'resume'] as const) t.is(h.act(action, xid).refused, null)
  t.is(notesOf(h.state.live(xid)).list.filter(({ kind }) => kind === 'action').length, 4)
})

test('registrations that another fragment refuses are not remembered as branches', (t) => {
  const w = scripted()
  holds(w, open(w, 1), ['1'])
  const x = open(w, 0)
  for (let n = 0; n < 50; n++) {
    x.register(['1'])
    w.settle()
  }
  const notes = notesOf(w.leader(0).core.state.live(x.xid))
  t.is(notes.list.length, 1)
  t.is(notes.done, null)
})

test('a branch that an operator has marked is still one of the transaction', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.at(xid, 't:1', 'a')
  const branch = String(h.at(xid, 't:2', 'b'))
  h.rollback(xid)
  h.answer(BranchStatus.PhaseTwo_RollbackFailed_Retryable)
  t.is(h.act('mark', xid, { branch, outcome: 'rolled-back' }).refused, null)
  t.is(branchCount(h.state.live(xid)!), 2)
})

test('limit: a note has the first part of a very long row', (t) => {
  const h = new Harness()
  const key = `t:${'x'.repeat(100_000)}`
  h.at(h.begin(), key)
  const xid = h.begin()
  h.register(xid, 0, { lockKey: key })
  const [{ row } = { row: '' }] = notesOf(h.state.live(xid)).list
  t.is(row.length, 500)
  t.true(key.startsWith(row))
})
