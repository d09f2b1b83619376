// Gauges of the transactions that need attention. They are computed from the current state, so they fall after a
// repair, and are correct again after a restart.
import type { FragmentOverview } from '../../tc-core/operator/operator.ts'
import { type Family, gauge } from '../../tc-core/telemetry/metrics.ts'

/** While some fragments have not answered, a value of zero is uncertain, and is left out. */
export function transactionGauges(
  node: string,
  seen: { readonly overviews: readonly FragmentOverview[]; readonly isComplete: boolean },
  now: () => number
): Family[] {
  const sum = (count: (overview: FragmentOverview) => number | undefined) =>
    seen.overviews.reduce((total, overview) => total + (count(overview) ?? 0), 0)
  const age = (oldest: (overview: FragmentOverview) => { readonly begun: number } | null | undefined) => {
    const at = now()
    return Math.max(0, ...seen.overviews.map((overview) => at - (oldest(overview)?.begun ?? at))) / 1_000
  }
  const byState = (values: Readonly<Record<string, number>>) =>
    Object.entries(values).flatMap(([state, value]) =>
      value > 0 || seen.isComplete ? { labels: { node, state }, value } : []
    )
  return [
    gauge(
      'seata_stuck_transactions',
      'Transactions whose phase two has failed, is retried for long, or is paused.',
      () =>
        byState({
          failed: sum(({ stages }) => stages.failed),
          retrying: sum(({ retryingCount }) => retryingCount),
          paused: sum(({ stages }) => stages.paused)
        })
    ),
    gauge(
      'seata_oldest_transaction_age_seconds',
      'Time since the oldest transaction in this state began; 0 without one.',
      () =>
        byState({
          failed: age(({ failed }) => failed[0]),
          retrying: age(({ retrying }) => retrying[0]),
          live: age(({ oldest }) => oldest)
        })
    )
  ]
}
