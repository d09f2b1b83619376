// Which branches a rollback may undo ahead of a saga step whose compensation has failed. Without this exception to the
// reverse order, the outage of a payment provider would keep every reservation of the failed orders.
import { type BranchRole, roleIn } from '../../wire/branch-roles.ts'
import { HTTP_APPLICATION, parseClientId } from '../../wire/client-id.ts'
import { BranchType } from '../../wire/messages/codes.ts'
import type { Branch } from '../model/global-session.ts'
import type { Context } from '../step/context.ts'
import { keeps } from '../step/rules.ts'

/** The data of a participant over plain HTTP is whatever that service has sent, so it tells no role. */
function roleOf({ branchType, clientId, applicationData }: Branch): BranchRole | undefined {
  if (branchType !== BranchType.TCC || parseClientId(clientId).applicationId === HTTP_APPLICATION) return undefined
  return roleIn(applicationData)
}

/**
 * Whether the branch may be rolled back while a later one is unfinished. A branch registers before those that are
 * nested in it, so only the later one can be nested in the other.
 */
export function mayPass(f: Context, branch: Branch, later: Branch): boolean {
  const [role, laterRole] = [roleOf(branch), roleOf(later)]
  const isAction = role === 'action' || role === 'outerAction' || !keeps(f, 'only-actions-pass')
  const isStep = laterRole === 'step' || laterRole === 'innerStep' || !keeps(f, 'only-steps-are-passed')
  const mayBeNested = role === 'outerAction' && laterRole === 'innerStep' && keeps(f, 'nested-stays')
  return isAction && isStep && !mayBeNested && keeps(f, 'actions-pass')
}
