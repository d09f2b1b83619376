// The transactions of Java servers, for the alerts. They come from the same lists as those of `status` and the console.
import type { JavaTransactions } from '../../gateway/operations/java-transactions.ts'
import { overviewOfJava } from '../../gateway/operations/with-java.ts'
import type { TransactionSource } from './transactions.ts'

/** In db mode, a list costs the servers one query for each transaction (ms). */
const PERIOD_MS = 15_000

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
