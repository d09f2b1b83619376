// A service that speaks only HTTP, as a TCC resource of this gateway: phase two becomes a callback.
import { isDeepStrictEqual } from 'node:util'
import { RecentMap } from '../../tc-core/base/collections.ts'
import { httpRequest, type Transport } from '../../tc-core/base/http-client.ts'
import { type Logger, RateLimited } from '../../tc-core/base/logger.ts'
import type { Clock } from '../../tc-core/base/runtime.ts'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import type { Branch, Explain, PhaseTwoResult, Resource } from '../client/connection/resource.ts'
import { type Callback, callbackOf, type Decision, signedHeaders } from './callback.ts'
import { type Attempt, Pacing, REMEMBERED } from './pacing.ts'
import type { Endpoint } from './participants-file.ts'

export interface ParticipantOptions {
  readonly clock: Pick<Clock, 'steady'>
  readonly logger: Logger
  readonly transport: Transport
}

/** The HTTP statuses with which overloaded services, and proxies in front of dead ones, answer. */
const DOWN = [429, 502, 503, 504]
/** The body of an answer means nothing. A short one is read, so that the connection can be used again. */
const MAX_ANSWER_BYTES = 16 * 1024

export class Participant implements Resource {
  readonly id: string
  readonly branchTypes = [BranchType.TCC]
  readonly #name: string
  readonly #options: ParticipantOptions
  readonly #pacing: Pacing
  /**
   * Why the last callback of each branch failed, by branch id. It is kept because most calls of the coordinator come in
   * the pauses between callbacks.
   */
  readonly #reasons = new RecentMap<string, string>(REMEMBERED)
  readonly #failureLog = new RateLimited()
  #endpoint: Endpoint | undefined

  constructor(name: string, options: ParticipantOptions) {
    this.id = `http:${name}`
    this.#name = name
    this.#options = options
    this.#pacing = new Pacing(options.clock)
  }

  /** Where callbacks are sent; undefined while the file does not name the participant. */
  get endpoint(): Endpoint | undefined {
    return this.#endpoint
  }

  set endpoint(endpoint: Endpoint | undefined) {
    // End the pauses, because the change may fix what has failed.
    if (!isDeepStrictEqual(endpoint, this.#endpoint)) this.#pacing.reset()
    this.#endpoint = endpoint
  }

  commit(branch: Branch, traceparent = '', explain?: Explain): Promise<PhaseTwoResult> {
    return this.#finish('commit', branch, traceparent, explain)
  }

  rollback(branch: Branch, traceparent = '', explain?: Explain): Promise<PhaseTwoResult> {
    return this.#finish('rollback', branch, traceparent, explain)
  }

  async #finish(decision: Decision, branch: Branch, traceparent: string, explain?: Explain): Promise<PhaseTwoResult> {
    const result = await this.#callBack(decision, branch, traceparent)
    const id = String(branch.branchId)
    if (result !== 'done')
      explain?.(this.#reasons.get(id) ?? 'its callback waits, because the participant is down or busy')
    if (result !== 'again') this.#reasons.delete(id)
    return result
  }

  async #callBack(decision: Decision, branch: Branch, traceparent: string): Promise<PhaseTwoResult> {
    const about = { participant: this.#name, xid: branch.xid, branchId: String(branch.branchId), decision }
    const callback = callbackOf(decision, branch)
    if (!callback) return this.#needsOperator(about, 'the data of the branch is not JSON')
    if (!this.#endpoint) return this.#again(about, 'the file of participants no longer names it')
    if (!this.#pacing.begin(callback.id)) return 'again'
    let attempt: Attempt = 'down'
    try {
      const status = await this.#send(this.#endpoint, callback, traceparent)
      attempt = 'ended'
      if (status === 200 || status === 204) return 'done'
      if (status === 409) return this.#needsOperator(about, 'it answered 409')
      attempt = DOWN.includes(status) ? 'down' : 'failed'
      if (status !== 202) return this.#again(about, `it answered ${status}`)
      attempt = 'postponed'
      this.#reasons.set(about.branchId, 'it answered 202, so it is still at work')
      return 'again'
    } catch (error) {
      return this.#again(about, (error as Error).message)
    } finally {
      this.#pacing.end(callback.id, attempt)
    }
  }

  /** Resolves with the status. A redirect is not followed: only the operator says where signed requests go. */
  async #send({ url, keys, timeout }: Endpoint, callback: Callback, traceparent: string): Promise<number> {
    const { transport } = this.#options
    const headers = { ...signedHeaders(callback, keys, Date.now()), ...(traceparent !== '' && { traceparent }) }
    const limits = { timeoutMs: timeout, maxBytes: MAX_ANSWER_BYTES, allowPartial: true }
    return (await httpRequest(url, { method: 'POST', headers, body: callback.body, ...limits }, transport)).status
  }

  #again(about: { branchId: string }, reason: string): PhaseTwoResult {
    this.#reasons.set(about.branchId, reason)
    const { clock, logger } = this.#options
    this.#failureLog.pass(clock.steady(), (held) =>
      logger.warn({ ...about, reason, held }, 'a callback to a participant failed, and will be repeated')
    )
    return 'again'
  }

  #needsOperator(about: { branchId: string }, reason: string): PhaseTwoResult {
    this.#reasons.set(about.branchId, reason)
    this.#options.logger.error({ ...about, reason }, 'a participant cannot carry out a decision, and needs an operator')
    return 'needsOperator'
  }
}
