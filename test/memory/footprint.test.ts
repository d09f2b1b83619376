// The estimate of a state's memory, and what the core does when memory is full or short. Nothing here looks at the real heap.
import test from 'ava'
import { SmallMap } from '../../tc-core/base/collections.ts'
import { DEFAULT_LIMITS } from '../../tc-core/base/limits.ts'
import { Fragment } from '../../tc-core/core/fragment.ts'
import { ownerBytes, sessionBytes } from '../../tc-core/core/model/footprint.ts'
import { LockRows } from '../../tc-core/core/model/lock-messages.ts'
import { UNLIMITED } from '../../tc-core/core/model/memory-budget.ts'
import { Snapshot } from '../../tc-core/core/snapshot/snapshot.ts'
import { State } from '../../tc-core/core/state/state.ts'
import { weightOf } from '../../tc-core/history/ended.ts'
import { IdlePacker } from '../../tc-core/replica/common/idle-packer.ts'
import { BranchStatus, BranchType } from '../../tc-core/wire/messages/codes.ts'
import { slowTest } from '../support/slow-test.ts'
import { restore } from '../support/state.ts'
import { Harness, packAll } from '../tc-core/core/harness.ts'
import { Walk } from '../tc-core/core/walk.ts'
import { BEGIN_TIME, fill, runTimers, SETTINGS, TIMEOUT_MS } from './fill.ts'
import { KINDS, type Kind } from './kinds.ts'

const AFTER_TIMEOUT = BEGIN_TIME + TIMEOUT_MS + 1
const SHORT = { ...UNLIMITED, isShort: true }

const needed = ({ footprint }: State): number => footprint.objects + footprint.reserved

function filled(kind: Kind, count: number): State {
  const state = new State(0, DEFAULT_LIMITS)
  fill(state, kind, count)
  return state
}

function restored(state: State): State {
  const snapshot = new Snapshot(state)
  const chunks: Buffer[] = []
  for (let chunk = snapshot.next(); chunk; chunk = snapshot.next()) chunks.push(chunk)
  const copy = new State(0, DEFAULT_LIMITS)
  restore(copy, chunks)
  return copy
}

function leading(state: State, memory = UNLIMITED): Fragment {
  const fragment = new Fragment(state, SETTINGS, memory)
  fragment.lead(BEGIN_TIME)
  return fragment
}

for (const kind of Object.keys(KINDS) as Kind[]) {
  test(`${kind}: the same is reserved as objects, packed, restored and timed out, and nothing after the end`, (t) => {
    const state = filled(kind, 10)
    const bytes = needed(state)
    packAll(state)
    t.is(state.packedBytes.asObjects, bytes)
    t.is(needed(state), bytes)
    const copy = restored(state)
    t.is(needed(copy), bytes)
    const fragment = leading(copy)
    runTimers(fragment, AFTER_TIMEOUT, 1, 'away')
    t.is(needed(copy), bytes)
    t.is(needed(restored(copy)), bytes)
    runTimers(fragment, AFTER_TIMEOUT + 1000, 1, BranchStatus.PhaseTwo_Rollbacked)
    t.is(needed(copy), 0)
  })
}

test('one Chinese character doubles the bytes of its text', (t) => {
  t.is(needed(filled('data with one Chinese character', 1)) - needed(filled('ASCII data', 1)), 2 * 2002 - 2001)
})

slowTest('the running totals agree with the contents, whatever happens', (t) => {
  for (let seed = 1; seed <= 5; seed++) {
    const walk = new Walk(seed)
    for (let n = 0; n < 300; n++) walk.step()
    const { sessions, locks } = walk.h.state
    const all = [...sessions.values()]
    const sum = (numbers: number[]) => numbers.reduce((a, b) => a + b, 0)
    t.is(sessions.objectBytes + sessions.unpackedBytes, sum(all.map((session) => sessionBytes(session))))
    t.is(sessions.branches, sum(all.map(({ branches }) => branches.length)))
    t.is(locks.owners.objectBytes + locks.owners.unpackedBytes, sum([...locks.owners.values()].map(ownerBytes)))
  }
})

test('a transaction cannot grow beyond the memory that is left, but it can end', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const branchId = h.tcc(xid)
  h.fragment = new Fragment(h.state, SETTINGS, { ...h.memory, hasRoomFor: (bytes) => bytes < 3000 })
  h.fragment.lead(h.now)
  const FULL = /the memory of the coordinator is full/
  const tables = Array.from({ length: 20 }, (_, n) => `t${n}:1`).join(';')
  t.regex(h.register(xid, BranchType.AT, { lockKey: tables }).msg!, FULL)
  t.regex(h.register(xid, BranchType.TCC, { applicationData: '付'.repeat(1500) }).msg!, FULL)
  t.regex(h.report(xid, branchId, BranchStatus.Registered, 'x'.repeat(3000)).msg!, FULL)
  const lock = { type: LockRows.code, term: 1, round: 1, xid: 'x:1:1', branchId: 1n, resourceId: 'r', lockKey: tables }
  h.step({ kind: 'home-message', from: 1, term: 1, message: { ...lock, layout: 0, mayWait: false } })
  t.is(h.state.locks.count, 0, 'nor can a transaction of another fragment')
  t.is(h.report(xid, branchId, BranchStatus.PhaseOne_Done, 'x'.repeat(1500)).resultCode, 1)
  h.commit(xid)
  h.answer(BranchStatus.PhaseTwo_Committed)
  t.true(h.atRest)
})

/** A new leader has the transactions, but no room for anything more. */
function exhaust(h: Harness, isShort: boolean): void {
  h.fragment = new Fragment(h.state, SETTINGS, { ...h.memory, isShort, hasRoomFor: () => false })
  h.fragment.lead(h.now)
}

test('a reported failure counts although there is no room for its data', (t) => {
  const h = new Harness()
  const xid = h.begin()
  const branchId = h.tcc(xid)
  exhaust(h, false)
  t.regex(h.report(xid, branchId, BranchStatus.PhaseOne_Failed, 'x'.repeat(3000)).msg!, /memory/)
  const { status, applicationData } = h.state.live(xid)!.branch(branchId)!
  t.is(status, BranchStatus.PhaseOne_Failed)
  t.true(applicationData.length < 3000)
})

test('a saga that is rolled back registers its compensations as long as the heap itself has room', (t) => {
  const h = new Harness()
  const xid = h.begin()
  h.register(xid, BranchType.SAGA)
  exhaust(h, false)
  t.regex(h.register(xid, BranchType.SAGA).msg!, /memory/)
  h.rollback(xid)
  t.is(h.register(xid, BranchType.SAGA).resultCode, 1)
  exhaust(h, true)
  t.regex(h.register(xid, BranchType.SAGA).msg!, /memory/)
})

test('the history counts two bytes for each character of a text with a Chinese one', (t) => {
  const weight = (kind: Kind) => weightOf([...filled(kind, 1).sessions.values()][0]!)
  t.is(weight('data with one Chinese character') - weight('ASCII data'), 2 * 2002 - 2001)
})

slowTest('while memory is short, most transactions that time out stay packed until their RM is back', (t) => {
  const state = filled('one row', 3000)
  packAll(state)
  const fragment = leading(state, SHORT)
  runTimers(fragment, AFTER_TIMEOUT, 3, 'away')
  t.true(state.sessions.awakeSize > 0 && state.sessions.awakeSize < 1100, `${state.sessions.awakeSize} are objects`)
  t.false([...state.sessions.awake()].some(({ notes, blockedBy }) => blockedBy || notes!.list.length > 0))
  runTimers(fragment, AFTER_TIMEOUT + 3000, 3, BranchStatus.PhaseTwo_Rollbacked)
  t.deepEqual([state.sessions.size, state.locks.count], [0, 0])
})

test('while memory is short, few calls wait for a silent RM', (t) => {
  const fragment = leading(filled('one row', 2000), SHORT)
  runTimers(fragment, AFTER_TIMEOUT, 2, 'silent')
  t.is(fragment.calls.size, 1024)
})

test('while memory is short, a replica packs as fast as it reads its log', (t) => {
  const state = new State(0, DEFAULT_LIMITS)
  const packer = new IdlePacker({ steady: () => 0 }, SHORT)
  for (let record = 0; record < 5; record++) {
    fill(state, 'a table per row', 100)
    packer.turn(state)
    t.true(state.footprint.objects < 1024 * 1024)
  }
})

test('a SmallMap works like a Map, below and above the size of its list', (t) => {
  const first = {}
  const [small, map] = [new SmallMap<object>('0', first), new Map([['0', first]])]
  for (let n = 1; n < 200; n++) {
    const [key, value] = [String((n * 7) % (1 + (n >> 3))), { n }]
    for (const one of [small, map]) n % 3 === 0 ? one.delete(key) : one.set(key, value)
    t.is(small.size, map.size)
    t.true([key, ...map.keys()].every((known) => small.get(known) === map.get(known)))
  }
  t.true(small.size > 8)
})
