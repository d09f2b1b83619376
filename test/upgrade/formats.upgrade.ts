// A released version and this one follow the same log and read each other's snapshots: the rows that are locked are the same in all of them.

import test from 'ava'
import { Writer } from '../../tc-core/base/bytes.ts'
import { DEFAULT_LIMITS } from '../../tc-core/base/limits.ts'
import { writeEffect } from '../../tc-core/core/model/effects.ts'
import { Snapshot } from '../../tc-core/core/snapshot/snapshot.ts'
import { State } from '../../tc-core/core/state/state.ts'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { restore } from '../support/state.ts'
import { Harness } from '../tc-core/core/harness.ts'
import { Walk } from '../tc-core/core/walk.ts'
import { checkout, internalsOf, PEERS } from './released.ts'

interface Core {
  readonly State: typeof State
  readonly Snapshot: typeof Snapshot
  readonly restore: (state: State, chunks: readonly Buffer[]) => void
}

const OURS: Core = { State, Snapshot, restore }

function chunksOf(core: Core, state: State): Buffer[] {
  const snapshot = new core.Snapshot(state)
  const chunks: Buffer[] = []
  for (let chunk = snapshot.next(); chunk; chunk = snapshot.next()) chunks.push(chunk)
  return chunks
}

/** The state that `reader` makes of a snapshot by `writer`. */
function passedOn(writer: Core, state: State, reader: Core): State {
  const restored = new reader.State(0, DEFAULT_LIMITS)
  reader.restore(restored, chunksOf(writer, state))
  return restored
}

function rowsOf({ locks }: State): string[] {
  const holdings = [...locks.owners.values()].flatMap((owner) => owner.holdings)
  return holdings
    .flatMap(({ owner, branchId, resourceId, rows }) =>
      rows.map(({ table, pk }) => `${owner.xid} ${branchId} ${resourceId} ${table}:${pk}`)
    )
    .sort()
}

for (const commit of PEERS) {
  test(`${commit} and this version`, async (t) => {
    const theirs = await internalsOf(checkout(commit), 'core')
    for (let seed = 1; seed <= 20; seed++) {
      const { h, step } = walkTo(seed, (bytes) => theirs.readEffects(bytes, (effect: never) => follower.apply(effect)))
      const follower = new theirs.State(0, DEFAULT_LIMITS)
      follower.led()
      for (let n = 0; n < 400; n++) step()
      const xid = h.begin()
      for (const lockKey of ['car:A;1,B2;driver:7', 'u:1;;2,3;', 'v:a\u037e', 'w:;x:5'])
        t.is(h.register(xid, BranchType.AT, { lockKey }).resultCode, 1, lockKey)
      const rows = rowsOf(h.state)
      t.deepEqual(rowsOf(follower), rows, `follower, seed ${seed}`)
      t.deepEqual(rowsOf(passedOn(OURS, h.state, theirs)), rows, `our snapshot, seed ${seed}`)
      const ours = passedOn(theirs, follower, OURS)
      t.deepEqual(rowsOf(ours), rows, `their snapshot, seed ${seed}`)
      t.is(ours.sessions.size, h.state.sessions.size)
      t.is(ours.outcomes.size, h.state.outcomes.size)
    }
    // More branches than a count of theirs holds.
    const h = new Harness({ limits: { maxBranches: 100_000 } })
    const large = h.begin()
    for (let n = 0; n < 66_000; n++) h.at(large, `t:${n}`)
    const theirLarge = passedOn(OURS, h.state, theirs)
    t.is(theirLarge.locks.count, 66_000)
    t.is(passedOn(theirs, theirLarge, OURS).locks.count, 66_000)
  })
}

/** A random walk whose effects are told as bytes, as in a cluster that can go back to the released version. */
function walkTo(seed: number, told: (bytes: Buffer) => void) {
  const walk = new Walk(seed)
  const { fragment } = walk.h
  const step = fragment.step.bind(fragment)
  fragment.step = (now, input, out) => {
    step(now, input, out)
    const w = new Writer()
    for (const effect of out.effects) writeEffect(w, effect)
    told(Buffer.from(w.written))
  }
  return { h: walk.h, step: () => walk.step() }
}
