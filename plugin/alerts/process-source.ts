// Finds the problems of a coordinator that runs as a single process.
import type { NodeHealth } from '../../tc-core/node/single-node.ts'
import type { DatabaseUses } from '../../tc-core/replica/common/database-uses.ts'
import { judgeRollbacks } from '../problems/rollbacks.ts'
import { type Facts, findProblems, unlessRoom } from '../problems/rules.ts'
import type { AlertSource } from './alerts.ts'
import type { Resources } from './resources.ts'
import { type StoreState, withStart } from './store-state.ts'
import type { TroubledTransactions } from './transactions.ts'

/** What every process with fragments watches. */
export interface Watched {
  readonly store: StoreState
  readonly transactions: TroubledTransactions
  readonly resources: Pick<Resources, 'disks' | 'load'>
  readonly databases: DatabaseUses
}

export function processSource(
  node: { readonly health: NodeHealth },
  watched: Watched,
  facts: () => Facts
): AlertSource {
  const { store, transactions, resources, databases } = watched
  const name = 'local'
  return {
    observe() {
      const { fragments: replicas, stores } = node.health
      const findings = findProblems({
        where: 'this process',
        stores: withStart(stores, store),
        nodes: [{ name, up: true, replicas, disks: resources.disks }],
        fragments: replicas.map((one) => ({ fragment: one.fragment, leader: isLed(one) ? name : null })),
        ...facts(),
        databases: databases.recent(performance.now())
      })
      findings.push(...transactions.findings)
      return { findings: unlessRoom(judgeRollbacks(findings), replicas.length), isReporter: true, others: new Map() }
    }
  }
}

/** A fragment that is still reading its log is not reported: the process has just started. */
function isLed({ role, trouble }: NodeHealth['fragments'][number]): boolean {
  return trouble === null || (role !== 'leader' && role !== 'stopped')
}
