// Packing changes nothing that anybody can see: random walks of one fragment, packed at any time or never.
import { inspect, isDeepStrictEqual } from 'node:util'
import test from 'ava'
import { DEFAULT_LIMITS } from '../../../../tc-core/base/limits.ts'
import { HashIndex } from '../../../../tc-core/core/packed/hash-index.ts'
import { Snapshot } from '../../../../tc-core/core/snapshot/snapshot.ts'
import { State } from '../../../../tc-core/core/state/state.ts'
import { runs } from '../../../support/runs.ts'
import { RUNS_SLOW_TESTS, slowTest } from '../../../support/slow-test.ts'
import { restore, stateHash } from '../../../support/state.ts'
import type { Harness } from '../harness.ts'
import { packAll } from '../harness.ts'
import { random } from '../random.ts'
import { Walk } from '../walk.ts'

const SEEDS = RUNS_SLOW_TESTS ? runs(10, 40) : 2
const STEPS = 400

/** Notes what a fragment answers and logs. */
function listen(h: Harness): unknown[] {
  const heard: unknown[] = []
  const step = h.step.bind(h)
  const begin = h.begin.bind(h)
  // Timers of the same moment have no order, so there are hardly any: each request has a time of its own, a multiple of 4, and so has each deadline.
  const deadlines = new Set<number>()
  h.begin = (timeout = 60_000, name) => {
    let ms = 4 * timeout + 2
    while (deadlines.has(h.now + 4 - (h.now % 4) + ms)) ms += 4
    deadlines.add(h.now + 4 - (h.now % 4) + ms)
    return begin(ms, name)
  }
  h.step = (input) => {
    if (input.kind !== 'tick') h.now += 4 - (h.now % 4)
    const replies = step(input)
    // The timer of packed transactions may find none that is due.
    if (replies.length > 0 || h.effects.length > 0) heard.push([h.now, replies, h.effects])
    return replies
  }
  return heard
}

function chunksOf(state: State, chunkBytes?: number): Buffer[] {
  const snapshot = new Snapshot(state, chunkBytes)
  const chunks: Buffer[] = []
  for (let chunk = snapshot.next(); chunk; chunk = snapshot.next()) chunks.push(chunk)
  return chunks
}

test('a fragment that packs at any time answers, logs and saves the same as one that never does', (t) => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const plain = new Walk(seed, { packed: false })
    const packing = new Walk(seed, { packed: false })
    const expected = listen(plain.h)
    const heard = listen(packing.h)
    const chance = random(1000 + seed)
    for (let i = 0; i < STEPS; i++) {
      plain.step()
      packing.step()
      if (chance.next() < 0.3) packAll(packing.h.state)
      if (chance.next() < 0.01) {
        plain.h.restart()
        packing.h.restart()
      }
    }
    const differs = heard.findIndex((one, i) => !isDeepStrictEqual(one, expected[i]))
    t.is(differs, -1, `seed ${seed}: ${inspect([heard[differs], expected[differs]], { depth: 6 })}`)
    t.is(heard.length, expected.length)
    t.deepEqual(packing.h.notes, plain.h.notes)
    t.deepEqual(chunksOf(packing.h.state), chunksOf(plain.h.state))
    t.is(packing.h.state.locks.count, plain.h.state.locks.count)
    t.is(packing.h.state.sessions.size, plain.h.state.sessions.size)
    t.is(packing.h.state.locks.owners.size, plain.h.state.locks.owners.size)
  }
})

test('while a snapshot is written, transactions are packed and needed again, and it has each as it was', (t) => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const walk = new Walk(seed, { packed: false })
    const chance = random(2000 + seed)
    for (let i = 0; i < 300; i++) walk.step()
    const { state } = walk.h
    const expected = stateHash(state)
    if (chance.next() < 0.5) packAll(state)
    const snapshot = new Snapshot(state, 64)
    const chunks: Buffer[] = []
    for (let chunk = snapshot.next(); chunk; chunk = snapshot.next()) {
      chunks.push(chunk)
      if (chance.next() < 0.2) packAll(state)
      if (chance.next() < 0.5) walk.step()
    }
    const restored = new State(0, DEFAULT_LIMITS)
    restore(restored, chunks)
    t.is(stateHash(restored), expected, `seed ${seed}`)
    t.true(walk.h.agrees, `seed ${seed}`)
  }
})

slowTest('what is open stays packed when a snapshot is read, whatever the size of its chunks', (t) => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const walk = new Walk(seed, { packed: false })
    for (let i = 0; i < 200; i++) walk.step()
    const { h } = walk
    for (let n = 0; n < 50; n++) h.at(h.begin(), `free:${n}`)
    const whole = Buffer.concat(chunksOf(h.state))
    const restored = new State(0, DEFAULT_LIMITS)
    const size = 1 + random(seed).below(seed % 2 === 0 ? 3000 : 9000)
    const count = Math.ceil(whole.length / size)
    // Chunks with memory of their own are read in place.
    const cut = (part: Buffer) => (seed % 2 === 0 ? part : Buffer.from(new Uint8Array(part).buffer))
    restore(
      restored,
      Array.from({ length: count }, (_, i) => cut(whole.subarray(i * size, (i + 1) * size)))
    )
    t.true(restored.objects <= h.state.objects - 100, `seed ${seed}: ${restored.objects} of ${h.state.objects}`)
    t.is(restored.locks.count, h.state.locks.count)
    t.deepEqual(Buffer.concat(chunksOf(restored)), whole, `seed ${seed}`)
    t.deepEqual(
      [...restored.sessions.values()].map(({ xid }) => xid),
      [...h.state.sessions.values()].map(({ xid }) => xid)
    )
  }
})

slowTest('whatever finds no place in an index stays an object, or becomes one', (t) => {
  const { add } = HashIndex.prototype
  const chance = random(9)
  HashIndex.prototype.add = function (hash, number) {
    return chance.next() < 0.8 && add.call(this, hash, number)
  }
  t.teardown(() => Object.assign(HashIndex.prototype, { add }))
  let objects = 0
  for (let seed = 1; seed <= runs(5, 20); seed++) {
    const walk = new Walk(seed)
    for (let i = 0; i < 300; i++) {
      walk.step()
      if (chance.next() < 0.05) walk.h.restart()
    }
    t.true(walk.h.agrees, `seed ${seed}`)
    objects += walk.h.state.objects
  }
  t.true(objects > 0)
})

test('a damaged name in a snapshot does not stop the reader, which learns of it from the checksum', (t) => {
  const state = new State(0, DEFAULT_LIMITS)
  state.locks.lock('x:1:1', 1n, 'r', [{ table: 't', pk: 'damaged' }], 0)
  const bytes = Buffer.concat(chunksOf(state))
  bytes[bytes.indexOf('damaged')] = 0xff
  const restored = new State(0, DEFAULT_LIMITS)
  restore(restored, [bytes])
  const row = { table: 't', pk: '\ufffdamaged' }
  t.is(restored.locks.conflict('x:1:2', 'r', [row])?.owner.xid, 'x:1:1')
  restored.locks.unlock('x:1:1', 0n)
  t.is(restored.locks.conflict('x:1:2', 'r', [row]), null)
})
