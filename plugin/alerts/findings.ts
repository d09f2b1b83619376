// What a process that holds fragments finds wrong with them and with the store.
import { memberTrouble, type StoreHealth, spaceTrouble } from '../../tc-core/cluster/stores/store-health.ts'
import { isNearlyFull } from '../../tc-core/link/room.ts'
import type { FragmentHealth } from '../../tc-core/replica/common/fragment-health.ts'
import type { StoreAnswers } from '../../tc-core/replica/common/store-answers.ts'
import type { Finding } from './kinds.ts'

/** A store that has not answered for this long is down (ms). Shorter hiccups disturb nobody. */
const OUTAGE_MS = 2_000
/** A process that starts may wait this long for the store (ms). */
const START_MS = 15_000

export interface StoreState {
  readonly answers: StoreAnswers
  /** When this process began to open the store, as performance.now(). */
  readonly since: number
  /** Why this process cannot work yet; null once it has opened the store. */
  starting(): string | null
}

/**
 * Outages of stores.
 * @param where what cannot reach them: `node n1`
 */
export function storeFindings(
  { answers, since, starting }: StoreState,
  stores: readonly StoreHealth[],
  where: string
): Finding[] {
  const outage = (subject: string, reason: string | null): Finding[] =>
    reason === null ? [] : [{ kind: 'store-outage', subject, detail: `${where}: ${reason}` }]
  if (stores.length > 1) return stores.flatMap(({ store, trouble }) => outage(`store ${store}`, trouble))
  const now = performance.now()
  const isDown = answers.silence(now) >= OUTAGE_MS
  const reason = isDown ? answers.failure || 'no answer' : now - since >= START_MS ? starting() : null
  return outage('store', reason)
}

/** What may stop a store soon. */
export function storeRisks(stores: readonly StoreHealth[]): Finding[] {
  return stores.flatMap((one) => {
    const subject = stores.length === 1 ? 'store' : `store ${one.store}`
    const found = (kind: Finding['kind'], detail: string | null) => (detail === null ? [] : [{ kind, subject, detail }])
    // A store that has stopped is at risk no longer, but being full may be the reason.
    const members = one.trouble === null ? memberTrouble(one) : null
    return [
      ...found(one.spare === 0 ? 'store-at-risk' : 'store-member', members),
      ...found('store-space', spaceTrouble(one))
    ]
  })
}

export function saturated(fragments: readonly FragmentHealth[]): Finding[] {
  const full = fragments.filter((f) => f.role === 'leader' && isNearlyFull(f.transactions, f.maxTransactions))
  return full.map(({ fragment, transactions, maxTransactions }) => ({
    kind: 'saturation',
    subject: `fragment ${fragment}`,
    detail: `${transactions} of at most ${maxTransactions} transactions`
  }))
}

/** One full fragment is no problem: new transactions begin in others. */
export function unlessRoom(findings: readonly Finding[], open: number): Finding[] {
  const full = findings.filter(({ kind }) => kind === 'saturation')
  return full.length >= open ? [...findings] : findings.filter(({ kind }) => kind !== 'saturation')
}
