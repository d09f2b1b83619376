// When the TM hears of its commit before phase two has ended. The commit of a saga step only marks a row of the fence,
// and that of a message only stores it, so the TM's caller reads its writes without them.
import { hasUnseenCommit } from '../../wire/branch-roles.ts'
import { BranchType } from '../../wire/messages/codes.ts'
import { type Branch, canCommitAsync, type Pass, type Session } from '../model/global-session.ts'
import { needsNoCommit } from '../model/modes.ts'
import type { Context } from '../step/context.ts'
import { keeps } from '../step/rules.ts'

/** Caches `isMarked`. A commit asks about all branches after each answer, and would parse their data each time. */
const marks = new WeakMap<Branch, boolean>()

export function isUnseen(branch: Branch): boolean {
  return branch.branchType === BranchType.TCC && marks.getOrInsertComputed(branch, isMarked)
}

const isMarked = ({ applicationData }: Branch): boolean => hasUnseenCommit(applicationData)

const isAwaited = (branch: Branch) => !isUnseen(branch) && !canCommitAsync(branch) && !needsNoCommit(branch)

/**
 * The branch that a commit calls in place of this one. In the first pass, those for which the TM waits come first, so
 * that a stalled outbox delays no answer. Retries keep the order of registration, so that a stuck action does not hold
 * back the messages before it.
 */
export function awaitedFirst(f: Context, { branches }: Session, pass: Pass, branch: Branch): Branch {
  if (pass.retrying || pass.refusing || !isUnseen(branch) || !keeps(f, 'awaited-first')) return branch
  return branches.find((one) => one.branchType === BranchType.TCC && isAwaited(one)) ?? branch
}

/** Whether `awaitedFirst` has let this branch pass others that are still there. */
export function isBeforeItsTurn({ branches }: Session, pass: Pass, branch: Branch): boolean {
  return !pass.retrying && !pass.xaOnly && branches.indexOf(branch) > pass.cursor
}

export function areOnlyUnseenLeft(f: Context, { branches }: Session): boolean {
  return branches.some(isUnseen) && (branches.findLastIndex(isAwaited) < 0 || !keeps(f, 'only-unseen'))
}
