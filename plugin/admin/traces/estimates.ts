// Figures from samples, in which each item stands for `weight` others.
import { shareKept, type Thinning } from '../../../tc-core/telemetry/span-buffer.ts'
import { durationOf, RANKS, type TraceHead } from '../../../tc-core/telemetry/trace-head.ts'

export interface Weighted {
  readonly ms: number
  readonly weight: number
}

export interface Sampled extends Weighted {
  readonly head: TraceHead
}

export const countOf = (items: readonly Weighted[]): number => items.reduce((sum, { weight }) => sum + weight, 0)

export function latencyOf(items: readonly Weighted[]): { p50: number; p99: number } {
  const sorted = items.toSorted((a, b) => a.ms - b.ms)
  const percentile = (share: number) => {
    let left = countOf(sorted) * share
    return sorted.find(({ weight }) => (left -= weight) <= 0)?.ms ?? 0
  }
  return { p50: percentile(0.5), p99: percentile(0.99) }
}

/** The traces that chance has chosen. Those that were kept for being slow or failed would distort every figure. */
export function fairSample(heads: readonly TraceHead[], thinnings: readonly Thinning[]): Sampled[] {
  return heads.flatMap((head) => {
    const share = shareKept(thinnings, head.start)
    return head.weight > 0 && head.rank / RANKS < share
      ? { head, ms: durationOf(head), weight: head.weight / share }
      : []
  })
}

/**
 * A smaller sample with up to so many traces and about so many spans, by priority sampling. Slow and failed traces get a better chance and a lower
 * weight, so a rare one neither vanishes nor dominates.
 */
export function smallerSample(sample: readonly Sampled[], maxTraces: number, maxSpans: number): Sampled[] {
  const count = countOf(sample)
  const time = sample.reduce((sum, { ms, weight }) => sum + ms * weight, 0) || 1
  const errors = countOf(sample.filter(({ head }) => head.hasErrors))
  const ranked = sample
    .map((one) => {
      const size = 1 / count + one.ms / time + (one.head.hasErrors ? 0.5 / errors : 0)
      return { one, size, priority: (size * one.head.weight * RANKS) / (one.head.rank + 1) }
    })
    .sort((a, b) => b.priority - a.priority)
  let taken = 0
  for (let spans = 0; taken < Math.min(maxTraces, ranked.length) && spans < maxSpans; taken++)
    spans += ranked[taken]!.one.head.spans
  const threshold = ranked[taken]?.priority ?? 0
  const smaller = ranked
    .slice(0, taken)
    .map(({ one, size }) => ({ ...one, weight: Math.max(one.weight, threshold / size) }))
  // Both samples stand for the same transactions.
  const scale = count / countOf(smaller)
  return smaller.map((one) => ({ ...one, weight: one.weight * scale }))
}
