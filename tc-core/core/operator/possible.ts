// Which actions an operator can take now.
import { type ActionName, type Stage, stageOf } from '../../link/operator.ts'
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
