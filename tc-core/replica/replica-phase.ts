// The phases of a replica. Each one holds everything that belongs to it and ends with it.

import { asTrouble, type StoreFailure } from '../base/store-failure.ts'
import type { FragmentHealth, Role } from './common/fragment-health.ts'
import type { ReplicaOptions } from './common/replica-options.ts'
import type { LogView } from './follower/log-view.ts'
import type { RecordBuffer } from './follower/record-buffer.ts'
import type { Leader } from './leader/leader.ts'

interface Base {
  readonly view: LogView
}

/** Reads the log from the newest snapshot. */
export interface Starting extends Base {
  readonly name: 'starting'
  /** The failure that stopped the replica before; null when there was none. */
  readonly failure: string | null
  reading: Promise<void>
}

export interface Following extends Base {
  readonly name: 'follower'
  /** A read of the store in progress, and the records that have arrived over a link meanwhile. */
  reading: { readonly done: Promise<void>; readonly buffer: RecordBuffer } | null
}

/** Claims the lead. */
export interface Claiming extends Base {
  readonly name: 'candidate'
  /** The records that have arrived over a link meanwhile. */
  readonly buffer: RecordBuffer
}

/** In the phase `draining`, the leader accepts no more requests, because it is transferring the lead. */
export interface Leading extends Base {
  readonly name: 'leader' | 'draining'
  readonly leader: Leader
  /** Stops answering liveness probes. */
  readonly stopAnswering: () => void
}

/** Stopped by damaged data or a defect. The log is read again when the timer fires. */
export interface Stopped extends Base {
  readonly name: 'stopped'
  readonly failure: string
  readonly cancelRestart: () => void
}

/** Stopped for good. */
export interface Closed extends Base {
  readonly name: 'closed'
}

export type Phase = Starting | Following | Claiming | Leading | Stopped | Closed

/** The leader, in the phases that have one. */
export function leaderOf(phase: Phase): Leader | null {
  return phase.name === 'leader' || phase.name === 'draining' ? phase.leader : null
}

/** Ends everything that belongs to `phase` and does not continue in `next`. */
export function endPhase(phase: Phase, next: Phase): void {
  if (phase.name === 'stopped') phase.cancelRestart()
  if (phase.view !== next.view || next.name === 'stopped' || next.name === 'closed') phase.view.end()
  if ((phase.name === 'leader' || phase.name === 'draining') && phase.leader !== leaderOf(next)) {
    phase.leader.stop()
    phase.stopAnswering()
  }
}

/** The role as it is reported to others. */
export function roleOf({ name }: Phase): Role {
  if (name === 'draining') return 'leader'
  return name === 'closed' ? 'starting' : name
}

/**
 * @param storeError the store's current error
 * @param isConfirmed the store confirms the appends of the leader
 */
export function healthOf(
  phase: Phase,
  { fragment, settings }: ReplicaOptions,
  storeError: StoreFailure | null,
  isConfirmed: boolean
): FragmentHealth {
  const { position, state, replay } = phase.view
  const leader = leaderOf(phase)
  const failure = phase.name === 'stopped' || phase.name === 'starting' ? phase.failure : null
  const stalled =
    leader && !isConfirmed ? ({ kind: 'no-writes', message: 'the store does not confirm writes' } as const) : null
  const backlogs = leader?.retried.backlogs ?? []
  return {
    fragment,
    role: roleOf(phase),
    term: position.term,
    index: position.index,
    ...(failure ? { trouble: failure, troubleKind: 'own' } : asTrouble(storeError ?? stalled)),
    progress: replay.progress,
    transactions: state.sessions.size,
    maxTransactions: settings.limits.maxTransactions,
    locks: state.locks.count,
    requests: leader?.requests ?? 0,
    appends: leader?.log.appends ?? 0,
    inflight: leader?.log.inflight ?? 0,
    snapshotIndex: position.snapshot,
    ...(backlogs.length > 0 && { backlogs })
  }
}
