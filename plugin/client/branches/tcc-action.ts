// One TCC action: registers its branches, runs their phase one, and serves their phase two.
import { RecentMap } from '../../../tc-core/base/collections.ts'
import { type Logger, RateLimited } from '../../../tc-core/base/logger.ts'
import type { BranchRole } from '../../../tc-core/wire/branch-roles.ts'
import { BranchStatus, BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { hasCode, invalidOption, NeedsOperator } from '../common/errors.ts'
import type { Nested } from '../common/options.ts'
import { Running } from '../common/running.ts'
import { activeSpan, traceparentOf } from '../common/tracing.ts'
import { type WriteBan, withWriteBan } from '../common/write-ban.ts'
import type { Branch, Explain, PhaseTwoResult, Resource, Resources } from '../connection/resource.ts'
import type { Queries, Statement } from '../databases/database.ts'
import type { ManagedTransaction, Transactions } from '../transactions/transaction.ts'
import type { BranchContext, PrepareContext, RollbackContext } from './definitions.ts'
import type { Fence, HadRow } from './fence/fence.ts'
import { LauncherRows } from './fence/launcher-rows.ts'
import { decodeInput, encodeInput, type Progress, progressOf, withProgress } from './input.ts'
import { keepInput } from './input-copy.ts'
import type { UnseenCommits } from './unseen-commits.ts'

/** With a fence, each handler also gets `session`, for statements on our own tables. */
export interface Handlers {
  prepare(input: unknown, context: PrepareContext<unknown>, session?: Queries): unknown
  commit(input: unknown, context: BranchContext<unknown>, session?: Queries, applicationData?: string): unknown
  rollback(input: unknown, context: RollbackContext<unknown>, session?: Queries): unknown
  /** The work of `prepare` as one statement, which can commit together with the fence's row. */
  prepareAsInsert?(input: unknown, xid: string): Statement
  /** The work of `commit` as a statement that may be repeated, and so needs no local transaction. */
  repeatableCommit?(input: unknown, context: BranchContext<unknown>): Statement
  /**
   * A message, whose prepare does nothing. So only the JSON of the input counts, and the caller may change its object
   * in any way.
   */
  readonly hasEmptyPrepare?: boolean
  /** A saga step, whose commit does nothing. */
  readonly isStep?: boolean
  /** The application data gets the field `traceparent`, for work that follows the commit. */
  readonly keepsTrace?: boolean
  /**
   * The caller rolls back unless `prepare` succeeds, and `rollback` may be repeated or run without it. So a launcher
   * need not report that the fence has a row.
   */
  readonly isPrecondition?: boolean
  /** Called at least once after the branch has ended. */
  cleanUp?(key: string): Promise<unknown>
  /** Rejects if a table of the handlers is missing. */
  check?(): Promise<void>
}

export interface TccParts {
  readonly handlers: Handlers
  readonly fence: Fence | undefined
  readonly isExternal: boolean
  readonly nested: Nested | undefined
  readonly transactions: Transactions
  readonly resources: Resources
  readonly unseenCommits: UnseenCommits
  readonly log: Logger
}

/** It gets its arguments from the fence, and none without one. */
type PhaseTwoHandler = (client?: unknown, session?: Queries, isSqlKept?: boolean) => Promise<unknown>

/** Phase one of a branch, while it runs. */
interface Attempt {
  readonly transaction: ManagedTransaction
  readonly branch: Branch
  progress: Progress
  hasNested: boolean
  hasRun: boolean
  /** The report that travels in the background. A later one waits for it, and so cannot be overwritten by it. */
  report?: Promise<unknown>
  readonly ended: PromiseWithResolvers<void>
}

/** Bounds `#reported`, because phase two may never come to this process. */
const REMEMBERED_BRANCHES = 1_000

const NESTED_CHOICES =
  "set, because its phase one writes through a wrapped pool, or calls a service or an action: 'join' if that work undoes itself, or 'outside' if the action undoes it"

export class TccAction implements Resource {
  readonly id: string
  readonly branchTypes = [BranchType.TCC]
  readonly #parts: TccParts
  /** Limits the warnings about waiting branches, because the coordinator repeats each call every second. */
  readonly #waitLog = new RateLimited()
  readonly #attempts = new Running<string, Attempt>()
  /** What this process has last reported of its branches. Their phase two may overtake a report. */
  readonly #reported = new RecentMap<string, Progress>(REMEMBERED_BRANCHES)
  readonly #backgroundReports = new Running<Attempt>()
  #checked: Promise<unknown> | undefined

  constructor(name: string, parts: TccParts) {
    this.id = name
    this.#parts = parts
  }

  /** Checks the action's tables once. A check that failed is repeated by the next call. */
  async ready(): Promise<void> {
    const { fence, handlers } = this.#parts
    this.#checked ??= Promise.all([handlers.check?.(), fence?.check()]).catch((error: unknown) => {
      this.#checked = undefined
      throw error
    })
    await this.#checked
  }

  /** Resolves when no report waits for its answer. */
  reported(): Promise<void> {
    return this.#backgroundReports.ended()
  }

  /**
   * A launcher goes on while the fence still notes the success of a handler with external effects. Its commit waits for
   * that, because phase two would otherwise find no success.
   */
  async call(transaction: ManagedTransaction, input: unknown): Promise<unknown> {
    const { fence, handlers, isExternal, transactions, unseenCommits } = this.#parts
    const traceparent = handlers.keepsTrace ? traceparentOf(activeSpan()) : ''
    const encoded = encodeInput(this.id, input, transaction.xid, traceparent)
    const inputAtCall = handlers.hasEmptyPrepare ? () => undefined : keepInput(this.id, input, transaction.xid, encoded)
    // Without the table, the branch could not even be rolled back.
    await this.ready()
    transactions.extending(transaction.xid)
    const progress = this.#firstProgress(transaction)
    const branch = await this.#register(transaction, withProgress(encoded, progress) ?? encoded)
    const attempt: Attempt = {
      transaction,
      branch,
      progress,
      hasNested: false,
      hasRun: false,
      ended: Promise.withResolvers()
    }
    const early = Promise.withResolvers<unknown>()
    const mayGoOn = () => transaction.isLauncher && !transaction.isEnded && transaction.timeLeft > 0
    const phaseOne = this.#phaseOne(attempt, inputAtCall, (result) => mayGoOn() && early.resolve(result))
    const result = await Promise.race([phaseOne, early.promise])
    if (progress.unseenCommit) unseenCommits.expect(branch)
    if (!transaction.isLauncher || transaction.isEnded) return phaseOne
    if (fence && (isExternal || handlers.isStep)) {
      const rows = transaction.openBranch(fence, (owner) => new LauncherRows(fence, owner))
      rows.notes.push(phaseOne)
      if (handlers.isStep) rows.steps.push(branch)
    }
    if (!handlers.isPrecondition) transaction.noteBranch()
    return result
  }

  /** What the registration of a branch says. */
  #firstProgress(transaction: ManagedTransaction): Progress {
    const { fence, handlers, isExternal } = this.#parts
    const { isLauncher } = transaction
    // The commit of a participant's step may have to undo a phase one that has failed, which the caller could see.
    const unseenCommit = handlers.hasEmptyPrepare || (handlers.isStep && isLauncher) || undefined
    // A launcher knows now that it will not commit after a failure of such a branch. Another caller may tolerate one.
    const required = ((handlers.isPrecondition || isExternal) && isLauncher) || undefined
    const role = this.#roleIn(transaction, true)
    return { unseenCommit, role, ...(fence && { fenced: false, mayHaveRun: isExternal || undefined, required }) }
  }

  async #phaseOne(attempt: Attempt, inputAtCall: () => unknown, onResult: (result: unknown) => void): Promise<unknown> {
    const { fence, handlers, isExternal } = this.#parts
    const { transaction, branch } = attempt
    this.#attempts.set(keyOf(branch), attempt)
    try {
      // The rollback may have run already, and without a fence nothing would undo the prepare.
      if (transaction.signal.aborted) transaction.assertOpen()
      const result = await this.#prepare(attempt, inputAtCall, onResult)
      // A precondition alone is no work: the route gives it up itself.
      if (!handlers.isPrecondition) transaction.noteBranch(() => this.#report(attempt, { failed: true }))
      if (handlers.isStep) fence?.noteStep(branch)
      return result
    } catch (error) {
      await this.#preventCommit(attempt, error)
      if (fence && isExternal && attempt.hasRun) await this.#repeatEarlyRollback(fence, branch)
      throw error
    } finally {
      this.#attempts.delete(keyOf(branch))
      attempt.ended.resolve()
    }
  }

  commit(branch: Branch, _traceparent?: string, explain?: Explain): Promise<PhaseTwoResult> {
    return this.#finish('commit', branch, explain)
  }

  rollback(branch: Branch, _traceparent?: string, explain?: Explain): Promise<PhaseTwoResult> {
    return this.#finish('rollback', branch, explain)
  }

  /**
   * An idempotency key has no role, because it must be freed last. A called service cannot know whether an action has
   * called it.
   * @param mayHaveNested false once phase one has ended without nested work
   */
  #roleIn({ isLauncher }: ManagedTransaction, mayHaveNested: boolean): BranchRole | undefined {
    const { handlers, isExternal, nested, transactions } = this.#parts
    if (handlers.isPrecondition || (handlers.isStep && !isExternal)) return undefined
    if (handlers.isStep) return isLauncher && !transactions.place().isInPhaseOne ? 'step' : 'innerStep'
    return mayHaveNested && nested === 'join' && !handlers.hasEmptyPrepare ? 'outerAction' : 'action'
  }

  async #register(transaction: ManagedTransaction, applicationData: string): Promise<Branch> {
    const branch = { xid: transaction.xid, branchType: BranchType.TCC, resourceId: this.id, applicationData }
    try {
      return { ...branch, branchId: await transaction.foreignBranches.except(this.#parts.resources.register(branch)) }
    } catch (error) {
      if (hasCode(error, 'SEATA_NO_ANSWER')) transaction.forbidCommit(error)
      throw error
    }
  }

  /**
   * The coordinator learns that the fence has a row, so that phase two can tell a lost row from a prepare that never
   * ran. With external effects, phase two must also tell a lost success from a crash. One report does for both: a
   * launcher sends it before the handler, because its branch is `required` anyway, and a participant afterwards.
   */
  async #prepare(attempt: Attempt, inputAtCall: () => unknown, onResult: (result: unknown) => void): Promise<unknown> {
    const { fence, handlers, isExternal } = this.#parts
    const run = (client?: unknown, session?: Queries) => this.#runPrepare(attempt, inputAtCall(), client, session)
    const { branch, transaction } = attempt
    if (!fence) return run()
    const onRow = async () => {
      attempt.progress = { ...attempt.progress, fenced: true }
      if (transaction.isLauncher) await this.#reportInBackground(attempt, {})
      if (transaction.signal.aborted) transaction.assertOpen()
    }
    const insert = handlers.prepareAsInsert?.(inputAtCall(), branch.xid)
    let result: unknown
    if (isExternal) result = await fence.prepareExternal(branch, run, { onRow, onResult })
    else if (!insert || !(await fence.prepareWith(branch, insert))) result = await fence.prepare(branch, run)
    if (attempt.progress.required) return result
    const progress = { role: this.#roleIn(transaction, attempt.hasNested), fenced: true }
    // Only this report keeps a commit from undoing an external step whose success the database has lost.
    if (isExternal) await this.#report(attempt, { ...progress, required: true })
    else await this.#reportInBackground(attempt, progress)
    return result
  }

  #runPrepare(attempt: Attempt, input: unknown, client: unknown, session?: Queries): Promise<unknown> {
    const { fence, handlers, isExternal, nested, transactions } = this.#parts
    const { xid, signal } = attempt.transaction
    attempt.hasRun = true
    // The queries of ORMs start only when they are awaited.
    const run = async () => await handlers.prepare(input, { ...contextOf(attempt.branch, client), signal }, session)
    const onNested = () => {
      attempt.hasNested = true
      if (!nested) throw this.#refuse(attempt, 'nested', NESTED_CHOICES)
    }
    // If the handler failed after a write beside its client, the fence would skip the rollback, and the write would
    // stay. A handler that suspends its transaction wants just that.
    const ban: WriteBan = {
      isInForce: () => this.#attempts.get(keyOf(attempt.branch)) === attempt && !transactions.place().hasSuspended(xid),
      refuse: () => this.#refuse(attempt, 'effects', "'external', because its phase one writes beside its client")
    }
    return withWriteBan(fence && !isExternal ? ban : undefined, () =>
      nested === 'outside'
        ? transactions.outside(() => transactions.onBehalfOf(xid, run))
        : transactions.inPhaseOne(xid, onNested, run)
    )
  }

  /** A handler that catches this error would succeed without a part of its work, so the commit is forbidden too. */
  #refuse({ transaction }: Attempt, option: string, expected: string): Error {
    const error = invalidOption(`${option} of ${this.id}`, expected)
    transaction.markFailed(error)
    return error
  }

  /**
   * Repeats a rollback that has overtaken phase one. The coordinator may have forgotten the branch by now, so it would
   * not call again.
   */
  async #repeatEarlyRollback(fence: Fence, branch: Branch): Promise<void> {
    const { handlers, transactions, log } = this.#parts
    const about = { xid: branch.xid, key: keyOf(branch), action: this.id }
    try {
      if (!(await transactions.outside(() => fence.repeatEarlyRollback(branch, this.#handler('rollback', branch)))))
        return
      log.warn(about, 'a rollback had run before phase one ended, so it was repeated')
      await handlers.cleanUp?.(about.key)
    } catch (err) {
      log.error({ ...about, err }, 'a rollback may have run before phase one ended: check that its effect is undone')
    }
  }

  /**
   * Keeps a branch whose prepare has failed from being committed. The caller may catch the error and go on, and a
   * launcher in another process may never hear of it.
   */
  async #preventCommit(attempt: Attempt, error: unknown): Promise<void> {
    const { transaction, branch } = attempt
    const isWithdrawn = await this.#withdraw(branch)
    if (!isWithdrawn || attempt.hasNested) transaction.markFailed(error)
    if (isWithdrawn) return
    // A handler that has not run needs no rollback.
    if (transaction.isLauncher) return attempt.progress.mayHaveRun && this.#reportInBackground(attempt, {})
    if (!(await this.#report(attempt, { failed: true }))) transaction.forbidCommit(error)
  }

  /**
   * Our coordinator stores such a report with the transaction's next request. Seata's server might let it overwrite a
   * later change of the branch, so there the caller waits.
   */
  async #reportInBackground(attempt: Attempt, progress: Progress): Promise<void> {
    if (!this.#parts.resources.finishXaFirst) return void (await this.#report(attempt, progress))
    this.#backgroundReports.set(attempt, attempt)
    attempt.report = this.#report(attempt, progress, true).then(() => this.#backgroundReports.delete(attempt))
  }

  /** Reports the progress of phase one. Resolves with whether the coordinator has confirmed it. */
  async #report(attempt: Attempt, progress: Progress, isInBackground = false): Promise<boolean> {
    const { fence, resources, log } = this.#parts
    const { branch } = attempt
    attempt.progress = { ...attempt.progress, ...progress, mayHaveRun: undefined }
    if (progress.failed) fence?.forgetStep(branch)
    this.#reported.set(keyOf(branch), attempt.progress)
    const applicationData = withProgress(branch.applicationData, attempt.progress)
    if (!applicationData) return false
    if (attempt.report) await attempt.report
    // Without a fence, only this report keeps phase two from committing the branch.
    const isVital = progress.failed && !fence
    try {
      const status = progress.failed ? BranchStatus.Registered : BranchStatus.PhaseOne_Done
      await resources.report({ ...branch, applicationData, isInBackground }, status, isVital)
      return true
    } catch (err) {
      const level = isVital && hasCode(err, 'SEATA_UNAVAILABLE') ? 'warn' : 'debug'
      log[level]({ err, xid: branch.xid, action: this.id }, 'the progress of a branch could not be reported')
      return false
    }
  }

  /**
   * Takes a branch whose prepare has failed out of its transaction, if it certainly needs no rollback. Resolves with
   * whether that was done.
   */
  async #withdraw(branch: Branch): Promise<boolean> {
    const { fence, isExternal, resources, log } = this.#parts
    try {
      if (!fence || isExternal || !(await fence.suspend(branch))) return false
      await resources.report({ ...branch, applicationData: '' }, BranchStatus.PhaseOne_Failed)
      return true
    } catch (error) {
      log.debug({ err: error, xid: branch.xid, action: this.id }, 'a failed branch stays in its transaction')
      return false
    }
  }

  async #finish(decision: 'commit' | 'rollback', branch: Branch, explain?: Explain): Promise<PhaseTwoResult> {
    const { log } = this.#parts
    const about = { xid: branch.xid, branchId: String(branch.branchId), action: this.id }
    try {
      await this.ready()
      const result = await (decision === 'commit' ? this.#commit(branch) : this.#rollback(branch))
      if (result === 'done') await this.#cleanUp(branch)
      else
        explain?.(
          result === 'again'
            ? 'the branch is still running, or its phase one has not succeeded'
            : 'the branch has ended the other way'
        )
      if (result === 'again')
        this.#waitLog.pass(performance.now(), (held) =>
          log.warn({ ...about, held }, `the ${decision} of a branch waits, because its phase one has not succeeded`)
        )
      if (result === 'needsOperator')
        log.error(about, `the fence refuses the ${decision} of a branch that has ended the other way`)
      return result
    } catch (error) {
      if (!(error instanceof NeedsOperator)) throw error
      log.error({ ...about, err: error }, `the ${decision} of a branch needs an operator`)
      explain?.(error)
      return 'needsOperator'
    }
  }

  async #cleanUp(branch: Branch): Promise<void> {
    const { fence, handlers, unseenCommits } = this.#parts
    await handlers.cleanUp?.(keyOf(branch))
    this.#reported.delete(keyOf(branch))
    fence?.forgetStep(branch)
    unseenCommits.finished(branch)
  }

  #progressOf(branch: Branch): Progress {
    return this.#reported.get(keyOf(branch)) ?? progressOf(branch.applicationData)
  }

  #hadRow(branch: Branch): HadRow | undefined {
    const { fenced, mayHaveRun } = this.#progressOf(branch)
    return mayHaveRun ? 'mayHaveRun' : fenced
  }

  /**
   * A launcher that tolerates a failed call commits whatever the callee has left. A branch whose phase one did not
   * succeed is rolled back then.
   */
  async #commit(branch: Branch): Promise<PhaseTwoResult> {
    const { fence, handlers, isExternal, log } = this.#parts
    if (this.#attempts.get(keyOf(branch))) return 'again'
    const { failed, required } = this.#progressOf(branch)
    if (failed) return this.#rollback(branch)
    const commit = this.#handler('commit', branch)
    if (!fence) return commit().then(() => 'done')
    if (handlers.repeatableCommit || handlers.isStep) {
      const work = handlers.repeatableCommit?.(inputOf(branch), contextOf(branch, undefined))
      if (await fence.markCommitted(branch, work)) return 'done'
    } else if (isExternal && (await fence.finishExternal(branch, 'commit', commit))) return 'done'
    const result = await fence.commit(branch, commit)
    if (result !== 'unprepared') return result
    if (required && isExternal)
      throw new NeedsOperator(
        'phase one has succeeded, but the database has lost that: repeat its SQL, and give its row in tcc_fence_log the status 1'
      )
    const undo = this.#handler('rollback', branch)
    const about = { xid: branch.xid, key: keyOf(branch), action: this.id }
    const warnAndUndo: PhaseTwoHandler = (...args) => {
      log.warn(about, 'a branch of a committed transaction is rolled back, because its phase one has not ended')
      return undo(...args)
    }
    return fence.cancel(branch, warnAndUndo, required || this.#hadRow(branch))
  }

  async #rollback(branch: Branch): Promise<PhaseTwoResult> {
    const rollback = this.#handler('rollback', branch)
    const { fence, isExternal } = this.#parts
    if (fence && isExternal) {
      await this.#attempts.get(keyOf(branch))?.ended.promise
      if (await fence.finishExternal(branch, 'rollback', rollback)) return 'done'
    }
    if (!fence) return rollback().then(() => 'done')
    const result = await fence.rollback(branch, rollback, this.#hadRow(branch))
    // The fence skips the handler if its row was deleted, so run it here. A precondition's rollback may be repeated.
    if (result === 'done' && this.#parts.handlers.isPrecondition) await rollback(undefined, fence.database, false)
    return result
  }

  #handler(name: 'commit' | 'rollback', branch: Branch): PhaseTwoHandler {
    const { handlers, transactions } = this.#parts
    return (client, session, isSqlKept) =>
      transactions.onBehalfOf(branch.xid, async () => {
        const [input, context] = [inputOf(branch), contextOf(branch, client)]
        // A rollback that is repeated at once can run inside phase one of an outer action.
        return await withWriteBan(undefined, async () =>
          name === 'commit'
            ? await handlers.commit(input, context, session, branch.applicationData)
            : await handlers.rollback(input, { ...context, isSqlKept }, session)
        )
      })
  }
}

function keyOf({ xid, branchId }: Branch): string {
  return `${xid}:${branchId}`
}

function contextOf(branch: Branch, client: unknown): BranchContext<unknown> {
  return { client, xid: branch.xid, branchId: branch.branchId, key: keyOf(branch) }
}

function inputOf({ applicationData }: Branch): unknown {
  try {
    return decodeInput(applicationData)
  } catch (cause) {
    throw new NeedsOperator('the application data of the branch was not written by this client', { cause })
  }
}
