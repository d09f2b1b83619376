// The problems of a coordinator in one process.
import type { NodeHealth } from '../../tc-core/node/single-node.ts'
import type { AlertSource } from './alerts.ts'
import { type StoreState, saturated, storeFindings, storeRisks, unlessRoom } from './findings.ts'
import type { Finding } from './kinds.ts'
import type { TroubledTransactions } from './transactions.ts'

export function processSource(options: {
  readonly fragments: () => NodeHealth['fragments']
  readonly store: StoreState
  readonly stores: () => NodeHealth['stores']
  readonly transactions: TroubledTransactions
}): AlertSource {
  return {
    observe() {
      const fragments = options.fragments()
      const stores = options.stores()
      const outage = storeFindings(options.store, stores, 'this process')
      const findings = [...outage, ...storeRisks(stores), ...options.transactions.findings, ...saturated(fragments)]
      // Without the store, no fragment can have a leader.
      if (outage.length === 0) findings.push(...fragments.flatMap(leaderless))
      return { findings: unlessRoom(findings, fragments.length), isReporter: true, others: new Map() }
    }
  }
}

/** A fragment that is still reading its log is not reported: the process has just started. */
function leaderless({ fragment, role, trouble }: NodeHealth['fragments'][number]): Finding[] {
  const isLed = trouble === null || (role !== 'leader' && role !== 'stopped')
  return isLed ? [] : [{ kind: 'no-leader', subject: `fragment ${fragment}`, detail: trouble }]
}
