// Fills a state with transactions of one kind, from bytes as a follower does, and lets them time out.
import { Reader, Writer } from '../../tc-core/base/bytes.ts'
import { DEFAULT_LIMITS } from '../../tc-core/base/limits.ts'
import type { Fragment } from '../../tc-core/core/fragment.ts'
import { BranchAdded, type Effect, readEffect, SessionBegun, writeEffect } from '../../tc-core/core/model/effects.ts'
import type { State } from '../../tc-core/core/state/state.ts'
import { Outputs } from '../../tc-core/core/step/outputs.ts'
import { DEFAULT_SETTINGS } from '../../tc-core/core/step/settings.ts'
import { KINDS, type Kind } from './kinds.ts'

export const BEGIN_TIME = 1.8e12
export const TIMEOUT_MS = 60_000
export const SETTINGS = { ...DEFAULT_SETTINGS, limits: DEFAULT_LIMITS }

export const xidOf = (i: number): string => `127.0.0.1:8091:${4_000_000_000_000_000 + i}`

export function fill(state: State, kind: Kind, count: number): void {
  const w = new Writer(8192)
  const apply = (effect: Effect) => {
    w.pos = 0
    writeEffect(w, effect)
    state.apply(readEffect(new Reader(w.written)))
  }
  const names = { applicationId: 'shop', transactionServiceGroup: 'default_tx_group', transactionName: 'pay' }
  for (let i = state.lastSequence, end = i + count; i < end; i++) {
    const common = { xid: xidOf(i), idempotencyKey: BigInt(i + 1) }
    apply({ type: SessionBegun.code, ...common, ...names, timeout: TIMEOUT_MS, beginTime: BEGIN_TIME })
    for (const branch of KINDS[kind](i)) {
      const added = { branchId: BigInt(state.lastBranch + 1), clientId: 'shop:10.0.0.1:50000', homes: [] }
      apply({ type: BranchAdded.code, ...common, ...branch, ...added, rowsLocked: branch.lockKey !== '' })
    }
  }
}

/** Runs the timers of the next seconds after `from` (Unix ms). RMs are not connected, never answer, or answer with this status. */
export function runTimers(fragment: Fragment, from: number, seconds: number, rm: 'away' | 'silent' | number): void {
  const out = new Outputs()
  for (let now = from; now < from + seconds * 1000; now += 1000) {
    while (fragment.timers.next <= now) {
      fragment.step(now, { kind: 'tick' }, out)
      // Each outcome may add the next call.
      for (const { call } of rm === 'silent' ? [] : out.calls) {
        if (typeof rm === 'number') fragment.step(now, { kind: 'answered', call: call.id, branchStatus: rm }, out)
        else fragment.step(now, { kind: 'failed', call: call.id, reason: 'not-connected' }, out)
      }
      out.clear()
    }
  }
}
