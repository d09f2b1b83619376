// Supplies the alerts with the transactions of Java servers, from the same lists that `status` and the console use.
import type { JavaTransactions } from '../../gateway/operations/java-transactions.ts'
import { overviewOfJava } from '../../gateway/operations/with-java.ts'
import { advise } from '../problems/advice.ts'
import { type Finding, found } from '../problems/finding.ts'
import type { TransactionSource } from './transactions.ts'

/** How often the Java servers are asked (ms). In db mode, a list costs them one query for each transaction. */
const PERIOD_MS = 15_000

/** Reports Java servers whose transactions cannot be listed, because a failed rollback there would go unnoticed. */
export function unreadConsoles(lists: readonly JavaTransactions[]): Finding[] {
  return lists.flatMap(({ failure: reason }) =>
    reason ? found('unknown', 'some transactions', { reason, advice: advise('java-console') }) : []
  )
}

export function javaSource(lists: readonly JavaTransactions[]): TransactionSource {
  return {
    periodMs: PERIOD_MS,
    async look(stuck) {
      const all = await Promise.all(lists.map((list) => list.current(stuck)))
      const overviews = all.map((items, i) => [i, items && overviewOfJava(items, Date.now())] as const)
      return { overviews: new Map(overviews), holders: [] }
    }
  }
}
