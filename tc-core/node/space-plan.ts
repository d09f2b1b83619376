// Foresees that a store will fill up. Logs and the history adapt to a quota. Remembered outcomes do not, because an
// operator has to decide for how long repeated requests get the true answer.
//
// The coordinator begins to trim the logs when they take 15 % of the quota, or half of the free space. Expiring keys
// that Redis may evict count as free.
//
// The history is cut to a quarter of the quota in two cases:
// - `historyBytes` is not set, and its default is more than half of the quota.
// - It is set to more than 80 % of the quota of all shards together.

import type { StoreHealth } from '../cluster/stores/store-health.ts'
import { OUTCOME_BYTES } from '../core/state/outcomes.ts'
import type { HistorySettings } from '../history/settings.ts'

/** The last snapshot, the next one, and between them a log that may grow as large as a snapshot. */
const COPIES = 3
/**
 * The share of the space beside the history that the advice gives to outcomes. The store itself and open transactions
 * need some too.
 */
const ADVISED_SHARE = 1 / 3

export interface SpaceSettings {
  readonly maxOutcomes: number
  readonly history: Pick<HistorySettings, 'bytes' | 'countBytes'> | undefined
  readonly shards: number
}

/** Empty if the settings fit, or if the quota is not known. */
export function spacePlan(
  { quotaBytes, fragments: all }: StoreHealth,
  { maxOutcomes, history, shards }: SpaceSettings
): Pick<StoreHealth, 'tooSmall'> {
  const fragments = Math.ceil(all.length / shards)
  const historyBytes = history ? fragments * (history.bytes[0] + history.bytes[1] + history.countBytes) : 0
  const perOutcome = fragments * COPIES * OUTCOME_BYTES
  const neededBytes = Math.ceil(historyBytes + maxOutcomes * perOutcome)
  if (quotaBytes === null || neededBytes <= quotaBytes) return {}
  const fitting = Math.floor((Math.max(0, quotaBytes - historyBytes) * ADVISED_SHARE) / perOutcome)
  return { tooSmall: { neededBytes, maxOutcomes: Number(fitting.toPrecision(2)) } }
}
