// One TCC action: registers its branches, runs their phase one, and serves their phase two.
import { type Logger, RateLimited } from '../../../tc-core/base/logger.ts'
import { BranchStatus, BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { hasCode } from '../common/errors.ts'
import type { Branch, PhaseTwoResult, Resource, Resources } from '../connection/resource.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { type BranchContext, NeedsOperator, type PrepareContext } from './definitions.ts'
import type { Fence } from './fence/fence.ts'
import { decodeInput, encodeInput } from './input.ts'

export interface Handlers {
  prepare(input: unknown, context: PrepareContext<unknown>): unknown
  commit(input: unknown, context: BranchContext<unknown>): unknown
  rollback(input: unknown, context: BranchContext<unknown>): unknown
}

export interface TccParts {
  readonly handlers: Handlers
  readonly fence: Fence | undefined
  readonly isExternal: boolean
  readonly resources: Resources
  readonly log: Logger
}

export class TccAction implements Resource {
  readonly id: string
  readonly branchTypes = [BranchType.TCC]
  readonly #parts: TccParts
  /** The coordinator repeats each call every second. */
  readonly #waitLog = new RateLimited()
  #checked: Promise<void> | undefined

  constructor(name: string, parts: TccParts) {
    this.id = name
    this.#parts = parts
  }

  /** A check that failed is repeated by the next call. */
  async ready(): Promise<void> {
    this.#checked ??= this.#parts.fence?.check().catch((error: unknown) => {
      this.#checked = undefined
      throw error
    })
    await this.#checked
  }

  async call(transaction: ManagedTransaction, input: unknown): Promise<unknown> {
    const applicationData = encodeInput(this.id, input, transaction.xid)
    // Without the table, the branch could not even be rolled back.
    await this.ready()
    const branch = await this.#register(transaction, applicationData)
    try {
      // The rollback may have run already, and without a fence nothing would undo the prepare.
      if (transaction.signal.aborted) transaction.assertOpen()
      return await this.#prepare(branch, input, transaction.signal)
    } catch (error) {
      // The caller may catch the error and go on. A branch that is not prepared must then not be committed.
      if (!(await this.#withdraw(branch))) transaction.setRollbackOnly(error)
      throw error
    }
  }

  commit(branch: Branch): Promise<PhaseTwoResult> {
    return this.#finish('commit', branch)
  }

  rollback(branch: Branch): Promise<PhaseTwoResult> {
    return this.#finish('rollback', branch)
  }

  async #register(transaction: ManagedTransaction, applicationData: string): Promise<Branch> {
    const branch = { xid: transaction.xid, branchType: BranchType.TCC, resourceId: this.id, applicationData }
    try {
      return { ...branch, branchId: await this.#parts.resources.register(branch) }
    } catch (error) {
      if (hasCode(error, 'SEATA_NO_ANSWER')) transaction.setRollbackOnly(error)
      throw error
    }
  }

  #prepare(branch: Branch, input: unknown, signal: AbortSignal): unknown {
    const { handlers, fence, isExternal } = this.#parts
    const run = (client?: unknown) => handlers.prepare(input, { ...contextOf(branch, client), signal })
    if (!fence) return run()
    return isExternal ? fence.prepareExternal(branch, run) : fence.prepare(branch, run)
  }

  /** Takes a branch whose prepare has failed out of its transaction, if it certainly needs no rollback. Resolves with whether that was done. */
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

  async #finish(decision: 'commit' | 'rollback', branch: Branch): Promise<PhaseTwoResult> {
    const { handlers, fence, log } = this.#parts
    const about = { xid: branch.xid, branchId: String(branch.branchId), action: this.id }
    const run = (client?: unknown) => handlers[decision](inputOf(branch), contextOf(branch, client))
    try {
      if (!fence) {
        await run()
        return 'done'
      }
      const result = await fence[decision](branch, run)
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
      return 'needsOperator'
    }
  }
}

function contextOf({ xid, branchId }: Branch, client: unknown): BranchContext<unknown> {
  return { client, xid, branchId, key: `${xid}:${branchId}` }
}

function inputOf({ applicationData }: Branch): unknown {
  try {
    return decodeInput(applicationData)
  } catch (cause) {
    throw new NeedsOperator('the application data of the branch was not written by this client', { cause })
  }
}
