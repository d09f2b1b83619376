// Finds the transactions of some transaction groups that hold rows or may still lock some. Before a group moves elsewhere there must be none.
import { GlobalStatus } from '../../wire/messages/codes.ts'
import type { Session } from '../model/global-session.ts'
import { SeenSession } from '../packed/packed-sessions.ts'
import type { State } from '../state/state.ts'

/** Sessions that are looked at in one step: about a millisecond of work. To read a packed one takes as long as this many others. */
const STEP = 5_000
const READING = 10

/** Yields nothing now and then, so that others get their turn, and otherwise each open transaction. */
export function* openTransactions(state: State, groups: ReadonlySet<string>): Generator<Session | undefined> {
  let work = 0
  for (const seen of state.sessions.seen()) {
    work += seen instanceof SeenSession ? READING : 1
    if (work >= STEP) {
      work = 0
      yield undefined
    }
    const session = seen instanceof SeenSession ? seen.session : seen
    if (session && groups.has(session.transactionServiceGroup) && isOpen(session)) yield session
  }
}

/** A commit frees all rows with its decision, a rollback branch by branch. Rows of other fragments are free when these have confirmed. */
function isOpen(session: Session): boolean {
  if (session.status === GlobalStatus.Begin || session.debts.length > 0) return true
  return session.isRollback && session.branches.some(({ lockKey }) => lockKey !== '')
}
