// Several records at once give the same state as one effect after the other, although short transactions are skipped.
import test from 'ava'
import { Writer } from '../../../../tc-core/base/bytes.ts'
import { DEFAULT_LIMITS } from '../../../../tc-core/base/limits.ts'
import {
  type Effect,
  effects,
  RowsUnlocked,
  SessionEnded,
  SessionNoted,
  writeEffect
} from '../../../../tc-core/core/model/effects.ts'
import { Backlog, type Scanned } from '../../../../tc-core/core/snapshot/backlog.ts'
import { State } from '../../../../tc-core/core/state/state.ts'
import { GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { runs } from '../../../support/runs.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { stateHash } from '../../../support/state.ts'
import { Harness } from '../harness.ts'
import { random } from '../random.ts'
import { Walk } from '../walk.ts'

function payloadOf(some: readonly Effect[]): Buffer {
  const w = new Writer()
  for (const effect of some) writeEffect(w, effect)
  return w.written
}

/** The effects of each step from now on. */
function logOf(h: Harness): Effect[][] {
  const log: Effect[][] = []
  const step = h.step.bind(h)
  h.step = (input) => {
    const replies = step(input)
    log.push([...h.effects])
    return replies
  }
  return log
}

/** A state that notes what its history gets to see, and counts the effects that it applies. */
function watched(wants: (beginTime: number, status: number) => boolean) {
  const state = new State(0, DEFAULT_LIMITS)
  const seen = { ended: [] as unknown[], applied: 0 }
  state.wantsEnded = wants
  state.onEnded = (session, status) => {
    const { xid, beginTime, branches, origin, logged } = session
    if (logged.length > 0 || wants(beginTime, status)) seen.ended.push([xid, status, origin, logged, [...branches]])
  }
  const apply = state.apply.bind(state)
  state.apply = (effect) => {
    seen.applied++
    apply(effect)
  }
  return { state, seen }
}

function applyAll(state: State, records: readonly Effect[][]): void {
  const backlog = new Backlog()
  for (const scanned of records.map((some) => backlog.scan(payloadOf(some)))) backlog.apply(scanned, state)
}

function randomLog(seed: number): Effect[][] {
  const walk = new Walk(seed, { packed: false })
  const log = logOf(walk.h)
  for (let i = 0; i < 500; i++) walk.step()
  return log
}

const wantsSome = (beginTime: number, status: number) => (beginTime + status) % 3 === 0

slowTest('after any number of records at once, state and history are those of single effects', (t) => {
  let skipped = 0
  for (let seed = 1; seed <= runs(15, 60); seed++) {
    const log = randomLog(seed)
    const [single, together] = [watched(wantsSome), watched(wantsSome)]
    const chance = random(seed)
    while (log.length > 0) {
      const records = log.splice(0, 1 + chance.below(300))
      for (const effect of records.flat()) single.state.apply(effect)
      applyAll(together.state, records)
      t.is(stateHash(together.state), stateHash(single.state), `seed ${seed}`)
      t.is(together.state.locks.count, single.state.locks.count, `seed ${seed}`)
    }
    t.deepEqual(together.seen.ended, single.seen.ended, `seed ${seed}`)
    skipped += single.seen.applied - together.seen.applied
  }
  t.true(skipped > 1000, `${skipped} effects were skipped`)
})

slowTest('records may be scanned while earlier ones are applied', (t) => {
  for (let seed = 1; seed <= runs(15, 60); seed++) {
    const log = randomLog(seed)
    const [single, delayed] = [watched(wantsSome), watched(wantsSome)]
    const chance = random(seed)
    const backlog = new Backlog()
    const waiting: Scanned[] = []
    for (const some of log) {
      for (const effect of some) single.state.apply(effect)
      waiting.push(backlog.scan(payloadOf(some)))
      while (waiting.length > seed + chance.below(40)) backlog.apply(waiting.shift()!, delayed.state)
    }
    for (const scanned of waiting) backlog.apply(scanned, delayed.state)
    t.is(stateHash(delayed.state), stateHash(single.state), `seed ${seed}`)
    t.deepEqual(delayed.seen.ended, single.seen.ended, `seed ${seed}`)
  }
})

/** The records of a transaction that locks a row and commits, with this XID. */
function committed(xid: string, row: string): Effect[][] {
  const h = new Harness()
  const log = logOf(h)
  const own = h.begin()
  h.at(own, row)
  log.push([{ type: SessionEnded.code, xid: own, status: GlobalStatus.Committed }])
  return log.map((some) => some.map((effect) => ({ ...effect, xid })))
}

test('transactions whose XIDs end alike are kept apart', (t) => {
  const [one, other] = [committed('a:1:1234567890', 't:1'), committed('é:1:1234567890', 't:2')]
  const { state } = watched(() => false)
  applyAll(state, [one[0]!, other[0]!, one[1]!, other[1]!, one[2]!])
  t.is(state.outcome('a:1:1234567890'), GlobalStatus.Committed)
  t.is(state.live('é:1:1234567890')?.branches.length, 1)
  t.is(state.locks.count, 1)
})

test('the history gets a transaction whose row another one has taken before it ended', (t) => {
  const [first, second] = [committed('a:1:2', 't:1'), committed('a:1:4', 't:1')]
  const freed: Effect = { type: RowsUnlocked.code, xid: 'a:1:2', branchId: 0n }
  const { state, seen } = watched(() => true)
  applyAll(state, [first[0]!, first[1]!, [freed], second[0]!, second[1]!, first[2]!])
  t.is(seen.ended.length, 1)
  t.true(state.locks.holds('a:1:4', 0n))
})

test('a transaction with a note is never skipped', (t) => {
  const [begun, added, ended] = committed('a:1:2', 't:1')
  const note = { type: SessionNoted.code, xid: 'a:1:2', kind: 1, who: 'an operator' } as Effect
  const { state, seen } = watched(() => false)
  applyAll(state, [begun!, added!, [note], ended!])
  t.is(seen.ended.length, 1)
})

test('every effect begins with its XID, and an unknown one is refused', (t) => {
  for (const { name, entries } of effects.schemas) t.is(entries[0]![0], 'xid', name)
  t.throws(() => new Backlog().scan(Buffer.from([99, 0, 0])), { message: 'effect 99 is not known to this version' })
})
