// What a person can choose to do with a transaction. An action that needs an outcome is one choice for each outcome.
import { outcomeOf } from './sentences.js'

/**
 * @import { Action, TransactionDetail } from '../../../../tc-core/operator/operator.ts'
 * @typedef {Pick<Action, 'action' | 'outcome'>} Choice
 */

const OUTCOMES = /** @type {const} */ (['committed', 'rolled-back'])

/** @param {Action['action']} action @returns {Choice[]} */
const withOutcomes = (action) => OUTCOMES.map((outcome) => ({ action, outcome }))

/** The choices that only a hold offers. @type {Choice[]} */
export const ON_HOLD = [...withOutcomes('declare'), { action: 'skip' }, ...withOutcomes('skip')]

/**
 * The key of a choice's name. `mark` has only one, because its outcome is always the decision.
 * @param {Choice} choice
 */
export const keyOf = ({ action, outcome }) => (outcome && action !== 'mark' ? `${action} ${outcome}` : action)

/** Nothing takes these back, and nothing can check them. @param {string} [action] */
export const isFinal = (action) => action === 'declare' || action === 'skip'

/**
 * A row is released where it is listed, so that is no choice here.
 * @param {Pick<TransactionDetail, 'actions' | 'status'>} transaction
 * @returns {Choice[]}
 */
export function choicesOf({ actions, status }) {
  return actions.flatMap((action) => {
    if (action === 'release') return []
    if (action === 'mark') return { action, outcome: outcomeOf(status) }
    return (action === 'declare' || action === 'skip') && status === 'Begin' ? withOutcomes(action) : { action }
  })
}
