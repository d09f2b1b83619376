// Reads a fragment from its store, for tools.
import { Reader } from '../base/bytes.ts'
import { DEFAULT_LIMITS } from '../base/limits.ts'
import { readEffect } from '../core/model/effects.ts'
import { Restoration } from '../core/snapshot/restoration.ts'
import { State } from '../core/state/state.ts'
import { type LogAccess, type Machine, startPosition } from '../replication/context.ts'
import { catchUp } from '../replication/follow.ts'

/** Resolves with the state, and the numbers of the last record and the last manifest. */
export async function readState(
  access: LogAccess,
  fragment: number
): Promise<{ state: State; index: number; manifest: number }> {
  let state = new State(fragment, DEFAULT_LIMITS)
  const machine: Machine = {
    load: () => new Restoration((state = new State(fragment, DEFAULT_LIMITS))),
    apply: ({ payload }) => {
      for (const r = new Reader(payload); r.left > 0; ) state.apply(readEffect(r))
    }
  }
  const position = startPosition()
  await catchUp({ ...access, node: '', writer: 0n, window: 1, inflight: 1, machine, position })
  return { state, index: position.index, manifest: position.manifest }
}
