// A response waits in hooks and error handlers. Meanwhile the route's handler has the same reply, and can answer again.

import { AsyncLocalStorage } from 'node:async_hooks'
import type { EventEmitter } from 'node:events'
import type { Handler, ManagedTransaction, Transactions } from '../transactions/transaction.ts'

/** An emitter removes a wrapper if it is asked to remove the wrapper's `listener`. */
type Listener = ((...args: unknown[]) => void) & { listener?: Listener }

/** Tells the code that sends a failure from a handler that is still running. */
const answering = new AsyncLocalStorage<Race>()

/** Knows who uses a reply after a failure was sent, and whether the response could then claim a success. */
export class Race {
  readonly #handler: Handler
  readonly #transaction: ManagedTransaction
  readonly #transactions: Transactions
  /** An error has been sent, so only the error handler and its hooks should still use the reply. */
  isErrorSent = false
  /** The handler has answered with 400 or above, so only hooks may still turn that into a success. */
  isRefusalSent = false
  /** Both the handler and an error handler answer, so a successful status may hide the rollback. */
  hasBegun = false
  /** The handler has sent its body after the error, so that body may leave under the error handler's status. */
  #hasLateBody = false
  /** The late code has set an error status itself, so its body claims no success. */
  #admitsFailure = false
  /** The handler still had its context when it gave the request up, so code without that context is a hook's. */
  #isHandedOver = false

  constructor(handler: Handler, transaction: ManagedTransaction, transactions: Transactions) {
    this.#handler = handler
    this.#transaction = transaction
    this.#transactions = transactions
  }

  /** Marks `send`, and the hooks and error handlers that it calls, as the code that may use the reply. */
  answer<T>(send: () => T): T {
    return answering.run(this, send)
  }

  /** An error handler may wait for the rest of an upload. Its listener must not then count as the route's handler. */
  watchListeners(body: EventEmitter): void {
    const { on } = body
    body.on = (event: string | symbol, given: Listener) => {
      if (!this.isAnswering) return on.call(body, event, given)
      const wrapper = (...args: unknown[]) => this.answer(() => given.apply(body, args))
      return on.call(body, event, Object.assign(wrapper, { listener: given.listener ?? given }))
    }
  }

  get isAnswering(): boolean {
    return answering.getStore() === this
  }

  /** An error has been sent, and the calling code is the handler, or work that the handler has left behind. */
  get isAfterError(): boolean {
    return this.isErrorSent && !this.isAnswering && (this.#isInside || (this.#handler.isRunning && !this.#isHandedOver))
  }

  /** The calling code is a handler that goes on after its refusal. */
  get isAfterRefusal(): boolean {
    return this.isRefusalSent && !this.isAnswering && this.#isInside
  }

  /** False for a callback that has lost its context, which may also be one of a hook or an error handler. */
  get #isInside(): boolean {
    return this.#transactions.current()?.xid === this.#transaction.xid
  }

  noteNotFound(): void {
    this.isErrorSent = true
    this.#isHandedOver = this.#isInside
  }

  noteStatus(status: number): void {
    if (!this.isAfterError) return
    this.hasBegun = true
    this.#admitsFailure = status >= 400
  }

  noteBody(mayLeave: boolean): void {
    if (!this.isAfterError) return
    this.hasBegun = true
    // Once the handler has ended, the body may come from the error handler, through a connection of the handler.
    this.#hasLateBody ||= mayLeave && this.#handler.isRunning && this.#isInside && !this.#admitsFailure
  }

  /** The body of the calling code is the first to have passed all hooks, so any other is dropped. */
  noteWinner(): void {
    if (this.isAnswering) this.#hasLateBody = false
    this.isRefusalSent = false
  }

  claimsSuccess(status: number): boolean {
    return this.#hasLateBody || (this.hasBegun && status < 400)
  }
}
