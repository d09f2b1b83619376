// The handler of a route, which may go on after its answer. It is `called`, then `promised` if it has returned a
// promise, and at last `ended`. Without a promise, only the end of the response shows that.
import type { FastifyReply } from 'fastify'
import type { Handler } from '../transactions/transaction.ts'
import { isCallerGone } from './response.ts'

/** What only the exchange of the request knows. */
interface HandlerExchange {
  readonly isHandlerReplaced: boolean
  refuse(cause: Error): void
}

export class RouteHandler implements Handler {
  isAsync = false
  delay: string | undefined
  readonly #reply: FastifyReply
  readonly #exchange: HandlerExchange
  #state: 'called' | 'promised' | 'ended' = 'called'
  #ended: PromiseWithResolvers<void> | undefined

  constructor(reply: FastifyReply, exchange: HandlerExchange) {
    this.#reply = reply
    this.#exchange = exchange
  }

  get isReplaced(): boolean {
    return this.#exchange.isHandlerReplaced
  }

  get isRunning(): boolean {
    return this.#state !== 'ended'
  }

  get hasPromised(): boolean {
    return this.#state !== 'called'
  }

  get isSending(): boolean {
    return !this.#reply.raw.writableEnded && !isCallerGone(this.#reply)
  }

  async whenEnded(): Promise<void> {
    if (this.isRunning) await (this.#ended ??= Promise.withResolvers()).promise
  }

  refuse(cause: Error): void {
    this.#exchange.refuse(cause)
  }

  notePromise(result: PromiseLike<unknown>): void {
    this.#state = 'promised'
    // A handler with callbacks may return the reply, which has a `then`.
    this.isAsync = !Object.is(result, this.#reply)
  }

  noteEnd(): void {
    this.#state = 'ended'
    this.#ended?.resolve()
  }
}
