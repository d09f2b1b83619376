// What the handler of a route has answered, before hooks and wrappers of `reply.send` can change it.
import type { FastifyReply } from 'fastify'
import { withReason } from '../common/reasons.ts'
import { bytesOf, isStreamed, statusOf } from './response.ts'

/** `open`: the handler may still change its status. `failure`: an error, or a status of 400 or above. */
type State =
  | { readonly kind: 'open'; readonly refusedWith?: number }
  | { readonly kind: 'success'; readonly status: number; readonly payload: unknown }
  | { readonly kind: 'failure'; readonly payload?: unknown }

export class OwnAnswer {
  readonly #reply: FastifyReply
  /** An earlier hook has set a status or a type, as every redirect and every body does. */
  readonly #hadHead: boolean
  #state: State = { kind: 'open' }
  #refusal: Error | undefined

  constructor(reply: FastifyReply) {
    this.#reply = reply
    this.#hadHead = reply.statusCode !== 200 || reply.hasHeader('content-type')
  }

  /** The first refusal, by the handler or by a hook after it. Nothing takes it back. */
  get refusal(): Error | undefined {
    return this.#refusal
  }

  get isSuccess(): boolean {
    return this.#state.kind === 'success'
  }

  get isStreamed(): boolean {
    return this.#state.kind !== 'open' && isStreamed(this.#state.payload)
  }

  get isNotModified(): boolean {
    return this.#state.kind === 'success' && this.#state.status === 304
  }

  refuse(cause: Error): void {
    this.#refusal ??= cause
  }

  noteStatus(status: number): void {
    if (status < 400) return
    if (this.#state.kind === 'open') this.#state = { kind: 'open', refusedWith: status }
    else this.refuse(refusalWith(status))
  }

  noteSend(payload: unknown): void {
    const status = statusOf(this.#reply, payload)
    if (this.#state.kind === 'open')
      this.#state = status < 400 ? { kind: 'success', status, payload } : { kind: 'failure', payload }
    this.noteStatus(status)
  }

  noteError(error: unknown): void {
    if (this.#state.kind === 'open') this.#state = { kind: 'failure' }
    if (error instanceof Error) this.refuse(error)
  }

  /** `commitIf` is written for the payload that the `preSerialization` hooks have made. */
  noteSerializing(payload: unknown): void {
    if (this.#state.kind === 'success') this.#state = { ...this.#state, payload }
  }

  /**
   * A response has reached a hook of ours. If we did not see it being sent, there are two possible senders. The handler
   * may have used a `send` that a hook had bound earlier. Or a hook has answered before the begin, and has not stopped
   * the request, so that the handler is in the middle of its work.
   * @param isInside the response has come in the context of the transaction
   */
  noteArrival(payload: unknown, isInside: boolean): void {
    const state = this.#state
    if (state.kind !== 'open') return
    if (state.refusedWith) this.refuse(refusalWith(state.refusedWith))
    if (this.#hadHead && !isInside) this.refuse(withReason(new Error('a hook had answered before the handler')))
    this.noteSend(payload)
  }

  /** The success as the handler has sent it. Undefined if it has no body, or a stream, which cannot be read twice. */
  serialize(): { statusCode: number; body: Buffer } | undefined {
    const state = this.#state
    if (state.kind !== 'success') return undefined
    const body = bytesOf(this.#reply, state.payload, state.status)
    return body?.length ? { statusCode: state.status, body } : undefined
  }
}

export function refusalWith(status: number): Error {
  return withReason(new Error(`the route answered ${status}`), `HTTP ${status}`)
}
