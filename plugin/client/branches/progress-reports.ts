// Tells the coordinator how far phase one of an action's branches has come, and remembers that for their phase two.
import { RecentMap } from '../../../tc-core/base/collections.ts'
import { BranchStatus } from '../../../tc-core/wire/messages/codes.ts'
import { hasCode } from '../common/errors.ts'
import { Running } from '../common/running.ts'
import type { Branch } from '../connection/resource.ts'
import { keyOf, type TccParts } from './action-parts.ts'
import { type Progress, progressOf, withProgress } from './input.ts'

export interface Reporting {
  readonly branch: Branch
  progress: Progress
  /** The report that travels in the background. A later one waits for it, and so cannot be overwritten by it. */
  report?: Promise<unknown>
}

/** Bounds `#reported`, because phase two may never come to this process. */
const REMEMBERED_BRANCHES = 1_000

export class ProgressReports {
  readonly #parts: TccParts
  /** What this process has last reported of its branches. Their phase two may overtake a report. */
  readonly #reported = new RecentMap<string, Progress>(REMEMBERED_BRANCHES)
  readonly #inBackground = new Running<Reporting>()

  constructor(parts: TccParts) {
    this.#parts = parts
  }

  /**
   * Our coordinator stores such a report with the transaction's next request. Seata's server might let it overwrite a
   * later change of the branch, so there the caller waits.
   */
  async sendInBackground(attempt: Reporting, progress: Progress): Promise<void> {
    if (!this.#parts.resources.finishXaFirst) return void (await this.send(attempt, progress))
    this.#inBackground.set(attempt, attempt)
    attempt.report = this.send(attempt, progress, true).then(() => this.#inBackground.delete(attempt))
  }

  /** Reports the progress of phase one. Resolves with whether the coordinator has confirmed it. */
  async send(attempt: Reporting, progress: Progress, isInBackground = false): Promise<boolean> {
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
      log[level]({ err, xid: branch.xid, action: branch.resourceId }, 'the progress of a branch could not be reported')
      return false
    }
  }

  /** Resolves when no report in the background waits for its answer. */
  ended(): Promise<void> {
    return this.#inBackground.ended()
  }

  latest(branch: Branch): Progress {
    return this.#reported.get(keyOf(branch)) ?? progressOf(branch.applicationData)
  }

  forget(branch: Branch): void {
    this.#reported.delete(keyOf(branch))
  }
}
