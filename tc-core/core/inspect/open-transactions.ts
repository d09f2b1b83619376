// Finds the transactions of given groups that hold rows or may still lock some. A transaction group can move to other
// servers only when it has none.
import { GlobalStatus } from '../../wire/messages/codes.ts'
import type { Session } from '../model/global-session.ts'
import { SeenSession } from '../packed/packed-sessions.ts'
import type { State } from '../state/state.ts'

/** Sessions that are examined in one slice: about a millisecond of work. Unpacking one counts as READING sessions. */
const STEP = 5_000
const READING = 10

/** Yields each open transaction, and `undefined` after each slice of work, so that the caller can pause. */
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

/**
 * A commit frees all rows with its decision, a rollback branch by branch. Rows of other fragments are free when these
 * have confirmed.
 */
function isOpen(session: Session): boolean {
  if (session.status === GlobalStatus.Begin || session.debts.length > 0) return true
  return session.isRollback && session.branches.some(({ lockKey }) => lockKey !== '')
}
