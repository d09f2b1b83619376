// Records every action on a transaction, whichever way it came: the API, the commands, the pages or the endpoints of Seata's console. An action on many
// transactions is one action on each.

import { type Operations, withAct } from '../../../gateway/operations/operations.ts'
import { type Audit, failed } from '../../../tc-core/base/audit.ts'
import type { Action, ActionPlan, Actor } from '../../../tc-core/link/operator.ts'
import { shownResource } from '../../../tc-core/link/shown-resource.ts'

export function audited(operations: Operations, audit: Audit): Operations {
  const record = (action: Action, actor: Actor, { refused, status }: ActionPlan) => {
    const { before, after } = status
    const common = { ...commonOf(action, actor), before }
    if (refused) audit.record({ ...common, ...failed(refused.text, actor.reason) })
    else audit.record({ ...common, result: 'done', reason: actor.reason, after })
  }
  const act: Operations['act'] = async (action, actor) => {
    try {
      const plan = await operations.act(action, actor)
      record(action, actor, plan)
      return plan
    } catch (error) {
      // Nobody answered, so it is possible that it was done.
      audit.record({ ...commonOf(action, actor), ...failed((error as Error).message, actor.reason) })
      throw error
    }
  }
  return { ...withAct(operations, act), impossible: record }
}

function commonOf(action: Action, { by, from = '' }: Actor) {
  return { action: action.action, subject: subjectOf(action), who: by, from }
}

function subjectOf({ xid, branch, outcome, row }: Action): string {
  const parts = [
    xid,
    branch !== undefined && `branch ${branch}`,
    outcome,
    row && `row ${row.table}:${row.key} of ${shownResource(row.resource)}`
  ]
  return parts.filter(Boolean).join(', ')
}
