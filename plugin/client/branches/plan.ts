// The rules for each kind of action and each caller. This is a pure function, and tcc-action.ts and phase-two.ts only
// carry its plan out. docs/internals/protocol.md shows its results as a table.
import type { ActionKind } from '../../../tc-core/wire/action-facts.ts'
import type { BranchRole } from '../../../tc-core/wire/branch-roles.ts'
import type { Progress } from './progress.ts'

export interface ActionType {
  readonly kind: ActionKind
  readonly effects: 'local' | 'external'
  readonly hasFence: boolean
  /** What phase one does may become further branches. */
  readonly joinsNested: boolean
}

/**
 * - `launcher`: the work that has begun the transaction, and decides it.
 * - `launcherInAction`: phase one of another action in that work.
 * - `participant`: work that has joined the transaction. Its caller may tolerate its failure, and commit.
 */
export type Caller = 'launcher' | 'launcherInAction' | 'participant'

export interface Plan {
  /**
   * What keeps two handlers of a branch apart: the `lock` of their local transaction, a `lease` on the row, or nothing.
   * Only under a lock does a failed phase one leave nothing, so that the branch can be withdrawn.
   */
  readonly guard: 'lock' | 'lease' | 'none'
  readonly registers: Progress
  /**
   * When the coordinator learns that the row is written. `beforeHandler` and `afterHandler` travel in the background.
   * With `beforeReturn`, the caller waits for the report, which also says that phase one has succeeded.
   */
  readonly reports: 'never' | 'beforeHandler' | 'afterHandler' | 'beforeReturn'
  /** With `afterHandler`, a handler without SQL returns to its caller while the fence still notes its success. */
  readonly returns: 'afterRow' | 'afterHandler'
  /** What the launcher makes sure of before it commits: that the `note` of the success has ended, or also the `row`. */
  readonly checks: 'nothing' | 'note' | 'row'
  /** A commit runs the `handler`, or only has to `mark` the row. */
  readonly commits: 'handler' | 'mark'
  /**
   * The branch alone is no work: its caller gives it up itself, and rolls back unless phase one succeeds. Its rollback
   * may be repeated, and runs even if the row is missing.
   */
  readonly isPrecondition: boolean
}

export function planAction(type: ActionType, caller: Caller): Plan {
  const { kind, effects, hasFence } = type
  const isLauncher = caller !== 'participant'
  const guard = !hasFence ? 'none' : effects === 'external' ? 'lease' : 'lock'
  const isPrecondition = kind === 'key'
  // A launcher knows now that it will not commit after a failure of such a branch. Another caller may tolerate one.
  const isRequired = isLauncher && (guard === 'lease' || isPrecondition)
  // The commit of a participant's step may have to undo a phase one that has failed, which the caller could see.
  const isUnseen = kind === 'message' || (kind === 'step' && isLauncher)
  const returns = guard === 'lease' && isLauncher ? 'afterHandler' : 'afterRow'
  return {
    guard,
    registers: {
      row: ROW_AT_REGISTRATION[guard],
      result: isRequired ? 'required' : 'open',
      role: roleOf(type, caller),
      commit: isUnseen ? 'unseen' : 'seen'
    },
    reports: reportsOf(guard, isRequired),
    returns,
    // Nobody waits for an unseen commit, so it would notice a lost row only after the launcher's caller has its answer.
    // So the launcher looks for the row before it commits.
    checks: hasFence && isUnseen ? 'row' : returns === 'afterHandler' ? 'note' : 'nothing',
    commits: hasFence && kind !== 'tcc' ? 'mark' : 'handler',
    isPrecondition
  }
}

const ROW_AT_REGISTRATION = { none: 'unreported', lock: 'pending', lease: 'possible' } as const

/**
 * When the client tells the coordinator that the fence's row is written. Without that report, phase two could not tell
 * a lost row from a phase one that never ran.
 *
 * With external effects, phase two must also tell a lost success from a crash in the handler. One report serves both
 * purposes. A required branch commits only if its handler has succeeded, so its report can leave before the handler.
 * Any other branch reports after the handler, and the report then also confirms the success.
 *
 * A required branch with local effects is an idempotency key. It needs no report, because its rollback runs even if its
 * row is missing.
 */
function reportsOf(guard: Plan['guard'], isRequired: boolean): Plan['reports'] {
  if (guard === 'lease') return isRequired ? 'beforeHandler' : 'beforeReturn'
  return guard === 'lock' && !isRequired ? 'afterHandler' : 'never'
}

/**
 * A branch without a role keeps its place in a rollback. So a key has none, because it must be freed last. A
 * participant cannot know whether an action of its caller has called it, so its step counts as an `innerStep`.
 */
function roleOf({ kind, effects, joinsNested }: ActionType, caller: Caller): BranchRole | undefined {
  if (kind === 'message') return 'action'
  if (kind === 'tcc') return joinsNested ? 'outerAction' : 'action'
  if (kind === 'key' || effects === 'local') return undefined
  return caller === 'launcher' ? 'step' : 'innerStep'
}
