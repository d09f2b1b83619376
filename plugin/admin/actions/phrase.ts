// What confirms an action that can leave data wrong. Nothing can check or take back a declared outcome, so its phrase
// names it, and the phrase for one outcome never confirms the other.
import type { Action } from '../../../tc-core/operator/operator.ts'

type Choice = Pick<Action, 'action' | 'outcome'>

/** Whether the action chooses an outcome. `mark` only repeats one, because any other than the decision is refused. */
export const declares = ({ action, outcome }: Choice): boolean => outcome !== undefined && action !== 'mark'

export const nameOf = (choice: Choice): string =>
  declares(choice) ? `${choice.action} ${choice.outcome}` : choice.action

export const phraseForOne = (choice: Choice, xid: string): string =>
  declares(choice) ? `${nameOf(choice)} ${xid}` : xid

export const phraseForMany = (choice: Choice, count: number): string => `${nameOf(choice)} ${count}`

export const unconfirmed = (phrase: string): string =>
  `Data can become wrong. If you want this, send "${phrase}" as \`confirm\`.`
