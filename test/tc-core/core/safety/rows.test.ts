// A row stays locked exactly as long as a rollback may need it. The titles name the rules of docs/ARCHITECTURE.md.
import test from 'ava'
import { FENCE_DELAY_MS } from '../../../../tc-core/core/locking/drain.ts'
import { parseLockKey } from '../../../../tc-core/core/model/lock-key.ts'
import { BranchNeeded, Drained, LayoutOutdated, LockResult } from '../../../../tc-core/core/model/lock-messages.ts'
import { Locks } from '../../../../tc-core/core/state/locks.ts'
import { LockLayout, type PlacedTable } from '../../../../tc-core/homes/lock-layout.ts'
import { GlobalCommit } from '../../../../tc-core/wire/messages/index.ts'
import { packAll } from '../harness.ts'
import { answerIn, LoneFragment, sentIn } from './lone-fragment.ts'

const ROW = { table: 't', pk: '1' }
const NO_HOLDER = { row: '', holder: '', holderBranchId: 0n, rollbacking: false }
const GRANTED = { type: LockResult.code, term: 1, round: 1, locked: true, ...NO_HOLDER }

function moving(table: string, version: number, from = 0): PlacedTable {
  return { resourceId: 'r', table, homes: [from], rate: 0, move: { version, from: [from], to: [1] } }
}

test('safety rule 4: a row of many branches is free only when the last of them is undone', (t) => {
  const ids = Array.from({ length: 20 }, (_, n) => BigInt(n + 1))
  for (const order of [ids, ids.toReversed()]) {
    const locks = new Locks(0)
    for (const id of ids) locks.lock('a', id, 'r', [ROW, ROW], 0)
    for (const id of order) {
      t.is(locks.conflict('b', 'r', [ROW])?.branchId, order === ids ? id : 1n)
      t.is(locks.countOf('a', id), 1)
      locks.unlock('a', id)
    }
    t.is(locks.conflict('b', 'r', [ROW]), null)
  }
})

test("safety rule 4: releasing a row touches neither another transaction's lock nor another table", (t) => {
  const locks = new Locks(0)
  locks.lock('a', 1n, 'r', parseLockKey('t:1;u:1'), 0)
  locks.lock('b', 2n, 'r', parseLockKey('v:1'), 0)
  t.deepEqual(locks.holdersOf('b', 'r', ROW), [])
  for (const xid of ['b', 'unknown']) locks.release(xid, 'r', ROW)
  t.is(locks.conflict('b', 'r', [ROW])?.owner.xid, 'a')
  locks.release('a', 'r', ROW)
  locks.release('a', 'r', ROW)
  t.deepEqual(locks.rowsOf('a', 1n), parseLockKey('u:1'))
  locks.release('a', 'r', { table: 'u', pk: '1' })
  t.false(locks.holds('a', 0n))
  t.is(locks.count, 1)
})

test('safety rule 4: a home knows that another fragment has rows there, until the last is free', (t) => {
  const locks = new Locks(0)
  for (const xid of ['a', 'b']) locks.lock(xid, 1n, xid, [ROW], 3)
  locks.unlock('a', 0n)
  t.is(locks.lastGuest, 3)
  locks.unlock('b', 0n)
  t.is(locks.lastGuest, -1)
})

test('safety rule 4: a move waits for an old holder behind hundreds of others, and only for it', (t) => {
  const layout = new LockLayout()
  const f = new LoneFragment({ layout })
  for (let n = 0; n < 300; n++) f.state.locks.lock(`other:1:${n}`, 1n, 'r', parseLockKey(`u:${n}`), 0)
  const xid = f.begin()
  f.register(xid, 't:1')
  layout.adopt({ version: 1, tables: [moving('t', 1)] })
  f.step({ kind: 'layout' })
  const sent = () => sentIn(f.tickAfter(FENCE_DELAY_MS))
  t.deepEqual([...sent(), ...sent()], [])
  f.ask({ type: GlobalCommit.code, xid, extraData: '' })
  t.deepEqual(sent(), [{ type: Drained.code, version: 1 }])
})

test('safety rules 4 and 5: an older move never lowers the fence, and an ended one leaves nothing', (t) => {
  const layout = new LockLayout({ version: 2, tables: [moving('t', 1), moving('u', 2)] })
  const f = new LoneFragment({ layout })
  f.step({ kind: 'layout' })
  f.tickAfter(FENCE_DELAY_MS)
  f.hear({ type: Drained.code, version: 2 })
  f.tickAfter(FENCE_DELAY_MS)
  t.is(f.state.fence, 2)
  layout.adopt({ version: 4, tables: [] })
  f.step({ kind: 'layout' })
  t.deepEqual([f.tickAfter(FENCE_DELAY_MS).sends, f.state.drained.size], [[], 0])
})

test('safety rule 4: a moving row is locked at both homes, and a retry only lets them confirm that', (t) => {
  const f = new LoneFragment({ layout: new LockLayout({ version: 1, tables: [moving('t', 1, 2)] }) })
  const xid = f.begin()
  const asked = () =>
    f.register(xid, 't:1', {}, 7n).sends.map(({ to, message }) => `${to} ${'lockKey' in message && message.lockKey}`)
  t.deepEqual(asked(), ['2 t:1', '1 t:1'])
  for (const from of [1, 2]) f.step({ kind: 'home-message', from, term: 1, message: GRANTED })
  t.deepEqual(asked(), ['2 ', '1 '])
})

test('safety rule 4: a home confirms only rows that it has locked', (t) => {
  const f = new LoneFragment()
  t.like(sentIn(f.lockForGuest('')), [{ type: LayoutOutdated.code }])
  f.lockForGuest('t:1')
  t.deepEqual(sentIn(f.lockForGuest('')), [GRANTED])
})

test('safety rule 4: from its commit on, a transaction needs no row at another home', (t) => {
  const f = new LoneFragment({ homes: { of: () => 1 } })
  const xid = f.begin()
  f.register(xid, 't:1')
  const question = { type: BranchNeeded.code, xid, branchId: answerIn(f.hear(GRANTED)).branchId! }
  t.like(sentIn(f.hear(question)), [{ needed: true }])
  f.ask({ type: GlobalCommit.code, xid, extraData: '' })
  t.like(sentIn(f.hear(question)), [{ needed: false }])
})

test('safety rule 3: nothing is packed while a snapshot may still add rows to it', (t) => {
  const f = new LoneFragment()
  f.register(f.begin(), 't:1')
  for (const isIncomplete of [true, false]) {
    f.state.isIncomplete = isIncomplete
    packAll(f.state)
    t.is(f.state.objects, isIncomplete ? 2 : 0)
  }
})
