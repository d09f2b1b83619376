// Counts the open transactions of transaction groups in the fragments that a process leads.
import type { Clock } from '../base/runtime.ts'
import { openTransactions } from '../core/inspect/open-transactions.ts'
import { expectedWait, type OpenInFragment } from '../link/group-state.ts'
import type { Replica } from '../replica/replica.ts'

/** Transactions that are named, for people. */
const MAX_NAMED = 5

/** Leaves out fragments that are not led here, or no longer. */
export async function openInFragments(
  replicas: Iterable<readonly [fragment: number, replica: Replica]>,
  groups: readonly string[],
  clock: Clock
): Promise<OpenInFragment[]> {
  const found: OpenInFragment[] = []
  for (const [fragment, replica] of replicas) {
    const { led } = replica
    if (!led) continue
    let open = 0
    let oldest = 0
    let wait = 0
    const xids: string[] = []
    for (const session of openTransactions(led.state, new Set(groups))) {
      if (!session) {
        await clock.sleep(0)
        continue
      }
      open++
      const now = clock.now()
      const age = now - session.beginTime
      oldest = Math.max(oldest, age)
      wait = Math.max(wait, expectedWait(age, session.deadline - now))
      if (xids.length < MAX_NAMED) xids.push(session.xid)
    }
    if (replica.led?.state === led.state) found.push({ fragment, term: led.term, open, oldest, wait, xids })
  }
  return found
}
