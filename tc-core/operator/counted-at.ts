// When a transaction counts on the page Traces. Its totals, causes, lists and dots all go by this time.
import type { Timeline } from './operator.ts'

/** A part of the time line, from `from` until before `to` (Unix ms). */
export interface Interval {
  readonly from: number
  readonly to: number
}

export const isWithin = (at: number | null, { from, to }: Interval): boolean => at !== null && at >= from && at < to

/** Whether phase two has failed, or has waited for an operator. */
export function wasHindered(attempts: number, events: readonly { readonly kind: string }[]): boolean {
  return attempts > 0 || events.some(({ kind }) => kind === 'failed' || kind === 'action')
}

/**
 * A transaction counts when it ends. A stuck rollback counts from its decision on, and stays there, so that its repair
 * does not look like a wave of new rollbacks. Null if it does not count yet.
 */
export function countedAt({ stuckSince, status, attempts, events = [], begun, ended }: Timeline): number | null {
  if (stuckSince !== undefined) return stuckSince
  // Releases before 3.0 have no `stuckSince`.
  if (!status.includes('Rollback') || !wasHindered(attempts, events)) return ended
  return events.find(({ kind }) => kind === 'decision')?.at ?? begun
}
