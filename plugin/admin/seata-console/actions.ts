// What the actions of Seata's console do here. In Seata several of them lose data: they ask no RM, free rows that a
// rollback still needs, or end a rollback without one of its branches. Here each becomes an action that is safe, or is
// refused with the reason.

import type { Action, ActionName, ActionPlan, Actor, Remains } from '../../../tc-core/operator/operator.ts'
import type { Operator } from '../actions/operator.ts'
import { Refused } from '../cluster/results.ts'
import type { RowQuery } from './parameters.ts'

export const GLOBAL_ACTIONS: readonly (readonly ['PUT' | 'DELETE', path: string, ActionName])[] = [
  ['PUT', 'stopGlobalSession', 'pause'],
  ['PUT', 'startGlobalSession', 'resume'],
  ['PUT', 'sendCommitOrRollback', 'retry'],
  // Despite its name, this action only retries phase two of a failed transaction, in Seata as well.
  ['PUT', 'changeGlobalStatus', 'retry'],
  ['DELETE', 'deleteGlobalSession', 'give-up'],
  ['DELETE', 'forceDeleteGlobalSession', 'give-up']
]

const REPAIRED =
  'a branch is not deleted, because nobody would undo or complete its changes. If its data were repaired by hand, say so with: fastify-seata tx mark XID --branch ID --outcome committed|rolled-back'

/** The actions on single branches. Each is refused with the given reason. */
export const BRANCH_ACTIONS: readonly (readonly ['PUT' | 'DELETE', path: string, reason: string])[] = [
  ['PUT', 'stopBranchSession', 'a branch cannot be stopped alone: stop the global transaction'],
  ['PUT', 'startBranchSession', 'branches are never stopped alone: start the global transaction'],
  ['DELETE', 'deleteBranchSession', REPAIRED],
  ['DELETE', 'forceDeleteBranchSession', REPAIRED]
]

const REMAINS: Readonly<Record<Remains, string>> = {
  'undo-log': 'its undo log stays',
  prepared: 'it stays prepared in the database',
  reserved: 'what it reserved stays reserved',
  changes: 'its changes stay',
  nothing: 'nothing stays'
}

/** The most branches that a message names. */
const MAX_NAMED = 3

export function releaseOf({
  xid,
  branchId: branch,
  resourceId: resource,
  tableName: table,
  pk: key
}: RowQuery): Action {
  return { action: 'release', xid, branch, row: { resource, table, key } }
}

/**
 * Carries out the action, but refuses it if data can become wrong: the user has to know what will happen, and Seata's
 * page cannot show that.
 * @param isWarned the page has already warned the user, as it does before it deletes a lock. Then a dangerous action is
 * allowed
 */
export async function carryOut(operator: Operator, action: Action, actor: Actor, isWarned = false): Promise<void> {
  const { refused } = await operator.request(action, actor, (plan) => (isWarned ? null : dangerOf(action, plan)))
  if (refused) throw new Refused(refused.text)
}

function dangerOf({ action, xid }: Action, { branches, rows, rowCount }: ActionPlan): string {
  const left = branches.filter(({ fate, remains }) => fate === 'forgotten' && remains !== 'nothing')
  const isRolledBack = branches.some(({ fate }) => fate === 'called')
  const more = left.length - MAX_NAMED
  const row = `${rows[0]?.table}:${rows[0]?.key}`
  const effects = [
    // Rows are only freed before a rollback if an operator releases them.
    ...(isRolledBack ? ['rows were released that others may have changed since'] : []),
    ...left.slice(0, MAX_NAMED).map(({ id, resource, remains }) => `branch ${id} in ${resource}: ${REMAINS[remains]}`),
    ...(more > 0 ? [`further branches: ${more}`] : []),
    ...(rowCount > 0
      ? [rowCount === 1 ? `row ${row} becomes free` : `${rowCount} rows become free, such as ${row}`]
      : [])
  ]
  const named = effects.length > 0 ? ` (${effects.join('; ')})` : ''
  return `data can become wrong${named}. To do it all the same: fastify-seata tx ${action} ${xid}`
}
