// One request in a transaction: holds its response back until the transaction is decided, and decides once.
import type { FastifyReply } from 'fastify'
import { hasCode, SeataError } from '../common/errors.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { checkSendable, discard, guardRaw, type Head, headOf, hold, restoreHead, unpack } from './response.ts'

type Done = (error: Error | null, payload?: unknown) => void

export class Exchange {
  readonly transaction: ManagedTransaction
  readonly #reply: FastifyReply
  /** As the hooks before the handler left it. An error that replaces a success starts from here. */
  readonly #initialHead: Head
  #phase: 'working' | 'deciding' | 'decided' = 'working'
  #isAnswered = false
  #isAbandoned = false
  /** Before the decision: a rollback also marks the transaction. */
  #wasRollbackOnly = false
  /** An error handler may answer 200, so the status does not show every failure. */
  #failure: { readonly cause: unknown } | undefined

  constructor(reply: FastifyReply, transaction: ManagedTransaction) {
    this.transaction = transaction
    this.#reply = reply
    this.#initialHead = headOf(reply)

    const { send, hijack } = reply
    reply.send = (...args) => {
      this.#isAnswered = true
      return send.apply(reply, args)
    }
    reply.hijack = () => {
      if (transaction.outcome !== 'committed') throw this.#notCommitted('reply.hijack()')
      return hijack.call(reply)
    }
    guardRaw(
      reply,
      () => this.#phase === 'decided' || transaction.outcome === 'committed',
      () => this.#refuseRawWrite()
    )
    // The hooks onRequestAbort and onResponse miss some callers that hang up.
    reply.raw.once('close', () => {
      if (this.#phase !== 'decided') void transaction.rollback(this.#closedEarly())
    })
    const stopListening = transaction.onAbort(() => this.#abandonHandler())
    const { commit } = transaction
    transaction.commit = () => {
      // The handler learns the outcome from this call, and answers itself.
      if (transaction.isLauncher) stopListening()
      return commit.call(transaction).catch((error: Error) => Promise.reject(withStatus(error)))
    }
  }

  /** `reply.send` has been called, although its response may not have left yet. */
  get isAnswered(): boolean {
    return this.#isAnswered
  }

  fail(cause: unknown): void {
    this.#failure ??= { cause }
  }

  /** Fastify sends what an async handler returns, even while an earlier response waits for the commit. This keeps it from doing so. */
  settle(result: PromiseLike<unknown>): Promise<unknown> {
    const reply = this.#reply
    return Promise.resolve(result).then(
      (payload) => {
        if (!this.#isAnswered) return payload
        discard(payload)
        return reply
      },
      (error: unknown) => {
        if (!this.#isAnswered) throw error
        if (!this.#isAbandoned) reply.log.error({ err: error }, 'the handler failed after it had answered')
        if (!this.transaction.isEnded) this.transaction.setRollbackOnly(error)
        return reply
      }
    )
  }

  /** The last `onSend` hook. A second response that overtakes the first is dropped. */
  send(payload: unknown, done: Done): void {
    const reply = this.#reply
    if (this.#phase === 'deciding' || reply.raw.headersSent) {
      reply.log.warn('a second response to the request is dropped')
      discard(payload)
      return
    }
    const body = unpack(reply, payload)
    if (this.#phase === 'decided') {
      this.#correctStatus()
      done(null, body)
      return
    }
    const head = headOf(reply)
    checkSendable(head, body)
    this.#phase = 'deciding'
    hold(body)
    void this.#decide(head.status).then((error) => {
      this.#phase = 'decided'
      if (reply.raw.headersSent) return discard(body)
      // A second response, such as that of Fastify's handlerTimeout, may have changed the head in the meantime.
      restoreHead(reply, error ? this.#initialHead : head)
      if (error) {
        discard(body)
        return done(error)
      }
      this.#correctStatus()
      try {
        done(null, body)
      } catch (failure) {
        done(failure as Error)
      }
    })
  }

  /** Resolves with the error that must replace the response, if any. */
  async #decide(status: number): Promise<Error | undefined> {
    const { transaction } = this
    this.#wasRollbackOnly = transaction.isRollbackOnly
    if (status >= 400) this.fail(new Error(`the route answered ${status}`))
    else if (isCallerGone(this.#reply)) this.fail(this.#closedEarly())
    if (this.#failure) {
      await transaction.rollback(this.#failure.cause)
      return undefined
    }
    try {
      await transaction.complete()
      return undefined
    } catch (error) {
      this.#wasRollbackOnly ||= transaction.isRollbackOnly
      return withStatus(error as Error)
    }
  }

  #correctStatus(): void {
    const { statusCode } = this.#reply
    const { isLauncher, outcome } = this.transaction
    if (isLauncher) {
      if (statusCode === 503 && outcome !== 'rolledBack') this.#reply.code(500)
      // The handler still runs, and may set a status of its own.
      if (statusCode < 400 && this.#isAbandoned) this.#reply.code(503)
    } else if ((statusCode < 400 && this.#failure) || (statusCode < 500 && this.#wasRollbackOnly)) {
      // The status is all that the launcher learns.
      this.#reply.code(500)
    }
  }

  /** Answers in place of the handler, as at the timeout. The commit of this empty response fails, so it becomes the error of a rollback. */
  #abandonHandler(): void {
    if (this.#isAnswered || this.#reply.sent || isCallerGone(this.#reply)) return
    this.#isAbandoned = true
    this.#isAnswered = true
    queueMicrotask(() => void this.#reply.code(200).send())
  }

  #refuseRawWrite(): SeataError {
    const error = this.#notCommitted('a write to reply.raw')
    this.#reply.log.error({ err: error }, error.message)
    void this.transaction.rollback(error)
    return error
  }

  #notCommitted(action: string): SeataError {
    const { xid } = this.transaction
    const message = `${action} would answer before ${xid} is committed: await request.transaction.commit() first`
    return new SeataError('SEATA_NOT_COMMITTED', message, { xid })
  }

  #closedEarly(): Error {
    return new Error(this.#reply.raw.headersSent ? 'the route answered with an error' : 'the caller hung up')
  }
}

/** Proxies and clients repeat a request that got 503, so only a certain rollback has that status. */
function withStatus(error: Error): Error {
  return Object.assign(error, { statusCode: hasCode(error, 'SEATA_ROLLED_BACK') ? 503 : 500 })
}

export function isCallerGone({ raw, request }: FastifyReply): boolean {
  return raw.destroyed === true || request.raw.socket?.destroyed === true
}
