// Reads a whole snapshot or record at once. The product does so piece by piece.

import { createHash } from 'node:crypto'
import { Reader } from '../../tc-core/base/bytes.ts'
import { type Effect, readEffect } from '../../tc-core/core/model/effects.ts'
import { Restoration } from '../../tc-core/core/snapshot/restoration.ts'
import { Snapshot } from '../../tc-core/core/snapshot/snapshot.ts'
import type { State } from '../../tc-core/core/state/state.ts'

/** A digest of the whole state. It is equal on all replicas at the same index. It takes as long as a whole snapshot. */
export function stateHash(state: State): string {
  const hash = createHash('sha256')
  const watch = state.watch
  const snapshot = new Snapshot(state)
  for (let chunk = snapshot.next(); chunk; chunk = snapshot.next()) hash.update(chunk)
  state.watch = watch
  return hash.digest('hex')
}

/** Fills an empty state from the chunks of a snapshot. */
export function restore(state: State, chunks: Iterable<Buffer>): void {
  const restoration = new Restoration(state)
  for (const chunk of chunks) restoration.take(chunk)
  restoration.end()
}

/** Reads the effects of a record in order. */
export function readEffects(payload: Buffer, take: (effect: Effect) => void): void {
  for (const r = new Reader(payload); r.left > 0;) take(readEffect(r))
}
