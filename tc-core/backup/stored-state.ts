// Reads a fragment from its store, for tools.

import { Reader } from '../base/bytes.ts'
import type { SeataError } from '../base/errors.ts'
import { DEFAULT_LIMITS } from '../base/limits.ts'
import { readEffect } from '../core/model/effects.ts'
import { Restoration } from '../core/snapshot/restoration.ts'
import { State } from '../core/state/state.ts'
import { type LogAccess, type LogContext, type Machine, startPosition, WINDOW } from '../replication/context.ts'
import { damageIn } from '../replication/damage.ts'
import { catchUp, readBeforeGap } from '../replication/follow.ts'

export interface StoredState {
  readonly state: State
  /** The numbers of the last record and the last manifest. */
  readonly index: number
  readonly manifest: number
  readonly term: number
  /**
   * The damage that has ended the reading early, if any. The state is the one before it, or empty if the snapshot is
   * damaged.
   */
  readonly damage: SeataError | null
}

export const readState = (access: LogAccess, fragment: number): Promise<StoredState> => read(access, fragment, catchUp)

/** Takes the first missing record for the end of the log. */
export const readStateBeforeGap = (access: LogAccess, fragment: number): Promise<StoredState> =>
  read(access, fragment, readBeforeGap)

async function read(access: LogAccess, fragment: number, follow: typeof readBeforeGap): Promise<StoredState> {
  const empty = () => new State(fragment, DEFAULT_LIMITS)
  let state = empty()
  const machine: Machine = {
    load: () => new Restoration((state = empty())),
    apply: ({ payload }) => {
      for (const r = new Reader(payload); r.left > 0;) state.apply(readEffect(r))
    }
  }
  const log = toolLog(access, machine)
  const damage = await damageIn(follow(log))
  const { index, manifest, term } = log.position
  return { state: index > 0 ? state : empty(), index, manifest, term, damage }
}

export function toolLog(access: LogAccess, machine: Machine): LogContext {
  return { ...access, node: '', writer: 0n, window: WINDOW, inflight: 1, machine, position: startPosition() }
}
