// Which actions an operator can take now, and why one is refused.
import { type ActionName, type Stage, stageOf } from '../../operator/operator.ts'
import type { Session } from '../model/global-session.ts'
import { decisionOf } from '../step/direction.ts'

const POSSIBLE: Readonly<Record<Stage, readonly ActionName[]>> = {
  open: ['rollback'],
  committing: ['retry', 'pause', 'mark', 'give-up'],
  'rolling-back': ['retry', 'pause', 'mark', 'give-up'],
  paused: ['resume', 'retry', 'mark', 'give-up', 'release'],
  failed: ['retry', 'mark', 'give-up', 'release'],
  ended: []
}

export function possibleActions(session: Pick<Session, 'status'>): readonly ActionName[] {
  const possible = POSSIBLE[stageOf(session.status)]
  // A commit has freed all rows.
  return decisionOf(session) === 'commit' ? possible.filter((action) => action !== 'release') : possible
}

/** Programs read these codes, so they never change. */
export type RefusalCode =
  /** The request cannot be read, or something is missing. */
  | 'invalid'
  /** The coordinator does not know the transaction. */
  | 'unknown-transaction'
  | 'ended'
  /** The transaction's status does not allow the action. */
  | 'wrong-status'
  /** The other outcome was decided. */
  | 'decided-otherwise'
  | 'unknown-branch'
  /** A saga's engine knows its steps only together. */
  | 'saga-step'
  /**
   * A call to an RM is in flight, or too many requests wait for other fragments. The action can be tried again later.
   */
  | 'busy'
  /** The transaction does not hold the row. */
  | 'row-not-held'
  /** The cluster has not confirmed its upgrade. */
  /** The fragment of the transaction does not answer. */
  | 'no-answer'

export type Refusal = [code: RefusalCode, text: string]
