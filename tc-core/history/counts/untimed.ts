// Counts transactions that have no duration: stuck rollbacks, and those whose times a crash has lost.
import { stuckSince } from '../../core/inspect/summary.ts'
import type { Session } from '../../core/model/global-session.ts'
import { allBranches } from '../../core/step/branches.ts'
import { Batch } from '../../counts/batch.ts'
import { addService, type Key, MAX_TALLIES, type Outcome, REST } from '../../counts/tally.ts'
import { MAX_NAME, shortened } from '../../telemetry/trace-head.ts'
import { parseClientId, providerIn } from '../../wire/client-id.ts'

export interface Untimed {
  readonly session: Session
  readonly outcome: Outcome
  /** When it ended (Unix ms). */
  readonly at: number
}

/** When a transaction counts (Unix ms): see operator/counted-at.ts. */
export function countedAt(session: Session, outcome: Outcome, ended: number): number {
  return (outcome === 'rolled-back' && stuckSince(session)) || ended
}

export function serviceIn(clientId: string): string {
  return shortened(providerIn(clientId)?.provider ?? parseClientId(clientId).applicationId, MAX_NAME)
}

export function untimedLines(transactions: readonly Untimed[]): string[] {
  const keys = new Map<string, Key>()
  const keyOf = (key: Key, max = MAX_TALLIES): Key => {
    const id = JSON.stringify(key)
    if (!keys.has(id) && keys.size >= max) return keyOf({ ...key, ...REST }, Number.POSITIVE_INFINITY)
    return keys.getOrInsert(id, key)
  }
  let batch: Batch | undefined
  for (const { session, outcome, at: ended } of transactions) {
    const at = countedAt(session, outcome, ended)
    const application = shortened(session.applicationId, MAX_NAME)
    batch ??= new Batch(at)
    const tally = batch.tallyOf(keyOf({ application, name: shortened(session.transactionName, MAX_NAME), outcome }), at)
    tally.count++
    for (const { clientId } of allBranches(session)) addService(tally, serviceIn(clientId))
  }
  return batch?.lines ?? []
}
