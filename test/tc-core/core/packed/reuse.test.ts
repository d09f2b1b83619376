// A delta and its base together are exactly the full snapshot, whatever was packed, needed or ended in between.
import test from 'ava'
import { Delta, NewBase, type Reuse } from '../../../../tc-core/core/snapshot/reuse.ts'
import { Snapshot } from '../../../../tc-core/core/snapshot/snapshot.ts'
import type { State } from '../../../../tc-core/core/state/state.ts'
import { longTest } from '../../../support/long-test.ts'
import { runs } from '../../../support/runs.ts'
import { RUNS_SLOW_TESTS } from '../../../support/slow-test.ts'
import { Harness, packAll } from '../harness.ts'
import { random } from '../random.ts'
import { Walk } from '../walk.ts'

/** @param meanwhile runs between two chunks */
function bytesOf(state: State, reuse: Reuse | null, meanwhile = () => {}): Buffer {
  const snapshot = new Snapshot(state, 256, reuse)
  const chunks: Buffer[] = []
  for (let chunk = snapshot.next(); chunk; chunk = snapshot.next()) {
    chunks.push(chunk)
    meanwhile()
  }
  return Buffer.concat(chunks)
}

function joined(own: Buffer, { ranges }: Delta, base: Buffer): Buffer {
  const parts = ranges.flatMap(({ at, start, length }, i) => [
    own.subarray(ranges[i - 1]?.at ?? 0, at),
    base.subarray(start, start + length)
  ])
  return Buffer.concat([...parts, own.subarray(ranges.at(-1)?.at ?? 0)])
}

test('a delta with its base has the bytes of a full snapshot, while the state goes on changing', (t) => {
  const seeds = RUNS_SLOW_TESTS ? runs(10, 40) : 2
  let reused = 0
  for (let seed = 1; seed <= seeds; seed++) {
    const walk = new Walk(seed, { packed: false })
    const { h } = walk
    const chance = random(3000 + seed)
    const idle: string[] = []
    const step = () => {
      if (chance.next() < 0.3) walk.step()
      if (chance.next() < 0.1) packAll(h.state)
      if (chance.next() < 0.05) h.state.sessions.get(chance.pick(idle))
      if (chance.next() < 0.03) h.state.locks.owners.get(chance.pick(idle))
    }
    let base: Buffer = Buffer.alloc(0)
    for (let round = 0; round < 8; round++) {
      for (let n = 0; n < 10; n++) {
        idle.push(h.begin(100_000_000))
        h.at(idle.at(-1)!, `idle:${idle.length}`)
      }
      for (let n = 0; n < 30; n++) step()
      const expected = bytesOf(h.state, null)
      if (round % 4 === 0) {
        base = bytesOf(h.state, new NewBase(h.state.records), step)
        t.deepEqual(base, expected, `seed ${seed}`)
        continue
      }
      const delta = new Delta()
      t.deepEqual(joined(bytesOf(h.state, delta, step), delta, base), expected, `seed ${seed}`)
      t.true(delta.ranges.every(({ start }, i, all) => i === 0 || start >= all[i - 1]!.start + all[i - 1]!.length))
      reused += delta.ranges.length
    }
  }
  t.true(reused > 12 * seeds, `${reused} ranges`)
})

longTest('limit: a delta that leaves out many transactions takes a break in between, also when it is behind', (t) => {
  const h = new Harness()
  for (let n = 0; n < 50_000; n++) h.begin()
  packAll(h.state)
  bytesOf(h.state, new NewBase(h.state.records))
  const delta = new Delta()
  const snapshot = new Snapshot(h.state, undefined, delta)
  t.false(snapshot.prepare(8192, 2))
  t.true(snapshot.prepare(8192, 2))
  t.is(delta.ranges.length, 1)
})
