// What our client says of a TCC branch in its application data, so that phase two need not wait for it. The log keeps
// that data anyway, and all other servers and clients ignore these fields.

/**
 * The role lets a rollback pass a failing refund.
 * - `action`: a TCC action or a message, in which no other branch is nested.
 * - `outerAction`: a TCC action in which other branches may be nested.
 * - `step`: a saga step with external effects, which is nested in no other branch.
 * - `innerStep`: such a step that may be nested in another branch.
 *
 * All other branches have no role, and keep their place in the order.
 */
export type BranchRole = 'action' | 'outerAction' | 'step' | 'innerStep'

const ROLES: readonly unknown[] = ['action', 'outerAction', 'step', 'innerStep'] satisfies BranchRole[]

export function roleIn(applicationData: string): BranchRole | undefined {
  if (!applicationData.includes('"role"')) return undefined
  try {
    const { role, actionContext } = JSON.parse(applicationData)
    return actionContext && ROLES.includes(role) ? role : undefined
  } catch {
    return undefined
  }
}

/**
 * Whether the branch's commit changes nothing that the TM's caller could read. The field comes first, so that no commit
 * has to parse the data.
 */
export function hasUnseenCommit(applicationData: string): boolean {
  return applicationData.startsWith('{"unseenCommit":true,')
}
