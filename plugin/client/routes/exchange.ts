// One request in a transaction: holds its response back until the transaction is decided, and decides once.

import type { FastifyError, FastifyReply } from 'fastify'
import { hasCode, SeataError } from '../common/errors.ts'
import { orStatus, withReason } from '../common/reasons.ts'
import { HAS_WORKED_HEADER, ROLLBACK_ONLY_HEADER } from '../outgoing/headers.ts'
import type { Handler, ManagedTransaction, Transactions } from '../transactions/transaction.ts'
import { inviteRetry, isPermanent, isTemporary } from './busy.ts'
import { Checkpoint } from './checkpoint.ts'
import { type AnswerOptions, readBody, type UpstreamAnswer } from './commit-if.ts'
import { isHandlerTimeout, watchTimeout } from './handler-timeout.ts'
import { Race } from './race.ts'
import { setReport } from './report.ts'
import {
  checkSendable,
  discard,
  guardRaw,
  type Head,
  type HttpError,
  headOf,
  hold,
  onClose,
  removeHeader,
  restoreHead,
  unpack,
  withStatus
} from './response.ts'

type Done = (error: Error | null, payload?: unknown) => void

const END_EVENTS: readonly unknown[] = ['finish', 'error', 'close']

export interface ExchangeOptions extends AnswerOptions {
  /** The response is stored, so a caller that hangs up gets it with its next attempt. */
  readonly outlivesCaller?: boolean
}

export class Exchange implements Handler {
  readonly transaction: ManagedTransaction
  readonly #reply: FastifyReply
  readonly #transactions: Transactions
  readonly #options: ExchangeOptions
  readonly #checkpoint: Checkpoint
  readonly #race: Race
  #phase: 'working' | 'deciding' | 'decided' = 'working'
  #wasSent = false
  /** The handler returns or awaits its reply, so it answers in some other way. */
  #awaitsReply = false
  /** The reply has resolved before it left, so Fastify sends again for an async error handler that has returned it. */
  #hasResolvedEarly = false
  /** The transaction was rolled back while the handler still ran, and the caller is answered in its place. */
  #isAbandoned = false
  /** The error that has replaced the response. */
  #error: HttpError | undefined
  /** What the handler got from its own call of `commit`. */
  #commitError: HttpError | undefined
  /** An error handler may answer 200, so the status does not show every failure. */
  #failure: { readonly cause: unknown } | undefined
  #undoTimeout: (() => void) | undefined
  /** Set by the proxy, from its request until it has the answer. */
  awaitsUpstream = false
  isRunning = true
  delay: string | undefined
  onEnd: (() => void) | undefined
  /** Otherwise only the end of the response shows that the handler has ended. */
  #returnsPromise = false

  constructor(
    reply: FastifyReply,
    transaction: ManagedTransaction,
    transactions: Transactions,
    options: ExchangeOptions
  ) {
    this.transaction = transaction
    transaction.route = `${reply.request.method} ${reply.request.routeOptions.url}`
    transaction.handler = this
    this.#reply = reply
    this.#transactions = transactions
    this.#options = options
    this.#checkpoint = new Checkpoint(reply)
    this.#race = new Race(this, transaction, transactions)
    // Otherwise the caller could choose whether commitIf gets a compressed body.
    if (options.commitIf) delete reply.request.raw.headers['accept-encoding']
    this.#watchReply()
    this.#bindBodyEvents()
    this.#unbindEndEvents()
    if (options.outlivesCaller) this.#hideHangUp()
    const stopListening = transaction.onAbort(() => this.#abandonHandler())
    const { commit } = transaction
    transaction.commit = () => {
      // The handler learns the outcome from this call, and answers itself.
      if (transaction.isLauncher) stopListening()
      if ((this.#race.isAfterError || this.#race.isAfterRefusal) && !transaction.isEnded)
        void transaction.rollback(this.#failure?.cause ?? withReason(new Error('the route answered with an error')))
      return commit.call(transaction).catch(async (error: Error) => {
        this.#commitError = toHttp(error)
        await this.#restoreSession()
        throw error
      })
    }
  }

  /** Covers every way in which a handler can answer. */
  #watchReply(): void {
    const { transaction } = this
    const reply = this.#reply
    const race = this.#race
    const { send, code, header, callNotFound, hijack, then } = reply
    reply.header = (name: string, value: unknown) => (this.#isLate ? reply : header.call(reply, name, value))
    reply.code = reply.status = (status: number) => {
      if (status < 400 && race.isAfterRefusal) return reply
      race.noteStatus(status)
      return code.call(reply, status)
    }
    reply.send = (...args) => {
      if (this.#phase === 'deciding' && isHandlerTimeout(args[0])) {
        this.#undoTimeout?.()
        return reply
      }
      if ((this.#isAbandoned || this.#hasResolvedEarly) && this.#phase === 'deciding') {
        discard(args[0])
        return reply
      }
      const wasSent = this.#wasSent
      this.#wasSent = true
      // A handler can throw any value.
      const isError = args[0] instanceof Error || (this.#failure !== undefined && args[0] === this.#failure.cause)
      const isFirstFailure = isError ? !race.isErrorSent : !wasSent && reply.statusCode >= 400
      // Our onError hook is not enough: Fastify skips it if an earlier one fails.
      if (args[0] instanceof Error) this.#failByReply(args[0], wasSent)
      else race.noteBody(this.#phase === 'working')
      try {
        this.#checkpoint.beforeHooks()
        if (this.#error) return this.#transactions.outside(() => send.apply(reply, args))
        // A callback may answer from the context of another request, and hooks and streams would inherit that.
        const sendInside = () => transaction.enter(() => send.apply(reply, args))
        if (!isFirstFailure || this.#isAbandoned) return sendInside()
        if (isError) race.isErrorSent = true
        else race.isRefusalSent = true
        return race.answer(sendInside)
      } catch (error) {
        // Fastify throws while onError hooks run. A handler cannot know that we have answered for it, so this must not crash its callback.
        const isReplaced = this.#isAbandoned || this.#error !== undefined
        if (isReplaced && (error as FastifyError).code === 'FST_ERR_SEND_INSIDE_ONERR') return reply
        this.#wasSent = wasSent
        throw error
      }
    }
    // biome-ignore lint/suspicious/noThenProperty: a reply can be awaited, and ends only after the decision
    reply.then = (fulfilled, rejected) => {
      this.#awaitsReply = true
      transaction.endNestedCallers()
      const { promise, resolve, reject } = Promise.withResolvers<void>()
      then.call(reply, resolve, reject)
      // The decision waits for the COMMIT of a local transaction, whose callback may be the code that awaits the reply.
      transaction.onWait(() => {
        if (transaction.awaitedLocals.size === 0 || !this.#wasSent || transaction.isEnded) return
        this.#hasResolvedEarly = true
        resolve()
      })
      promise.then(fulfilled, rejected ?? ((err) => reply.log.warn({ err }, 'an awaited reply has failed')))
    }
    reply.callNotFound = () => {
      this.#failByReply(withReason(new Error('the route called the not-found handler'), 'HTTP 404'), this.#wasSent)
      if (race.isErrorSent || this.#isAbandoned || this.#phase !== 'working') return callNotFound.call(reply)
      // Fastify runs the preHandler hooks again first, so the handler could overtake the not-found handler.
      this.#wasSent = true
      race.noteNotFound()
      return race.answer(() => callNotFound.call(reply))
    }
    reply.hijack = () => {
      if (transaction.outcome !== 'committed') throw this.#notCommitted('reply.hijack()')
      return hijack.call(reply)
    }
    guardRaw(
      reply,
      // An error handler may answer 200 after a rollback, but a handler that is still running may not.
      () => transaction.outcome === 'committed' || (this.#phase === 'decided' && !this.#isAbandoned),
      () => this.#refuseRawWrite()
    )
    // The hooks onRequestAbort and onResponse miss some callers that hang up.
    onClose(reply, () => {
      if (!this.#returnsPromise) this.#noteHandlerEnd()
      if (this.#options.outlivesCaller && !reply.raw.headersSent) return this.#hideHangUp()
      if (this.#phase !== 'decided') void transaction.rollback(this.#closedEarly())
    })
  }

  /** The proxy would drop the upstream's answer to a request that counts as aborted. */
  #hideHangUp(): void {
    const { raw } = this.#reply.request
    if (raw.aborted && !(raw.complete && Reflect.set(raw, 'aborted', false)))
      void this.transaction.rollback(this.#closedEarly())
  }

  /** The events of a body that is still arriving come from the socket. Their listeners, such as a parser of uploads, would work without the transaction. */
  #bindBodyEvents(): void {
    const { transaction } = this
    const { raw } = this.#reply.request
    if (raw.readableEnded) return
    const { emit } = raw
    raw.emit = (...args: unknown[]) => transaction.enter(() => Reflect.apply(emit, raw, args))
    this.#race.watchListeners(raw)
  }

  /** `onResponse` hooks listen to these events. They are no part of the work, whatever its outcome. */
  #unbindEndEvents(): void {
    const { raw } = this.#reply
    const { emit } = raw
    raw.emit = (...args: unknown[]) => {
      const call = () => Reflect.apply(emit, raw, args)
      return END_EVENTS.includes(args[0]) ? this.#transactions.outside(call) : call()
    }
  }

  /** A response is on its way, although it may not have left yet. */
  get isAnswered(): boolean {
    return this.#wasSent || this.#isAbandoned
  }

  get isSending(): boolean {
    return !this.#reply.raw.writableEnded && !isCallerGone(this.#reply)
  }

  /** Nobody will ever read the response. */
  get isUnwanted(): boolean {
    return !this.#options.outlivesCaller && isCallerGone(this.#reply)
  }

  /** Once this is set, the transaction cannot commit, whatever the response says. */
  get failure(): { readonly cause: unknown } | undefined {
    return this.#error ? { cause: this.#error } : this.#failure
  }

  /** The request has failed, and the calling code can no longer answer it. */
  get isGivenUp(): boolean {
    const isReplaced = this.#isAbandoned && !this.#race.isAnswering
    const isOver = isReplaced || this.#phase === 'deciding' || this.#reply.sent
    if (isOver && this.#failure) return true
    return (isOver || isCallerGone(this.#reply)) && this.transaction.signal.aborted
  }

  fail(cause: unknown): void {
    if (!this.#failure && cause && cause === this.#commitError) this.#checkpoint.restore(this.#commitError.statusCode)
    this.#failure ??= { cause }
  }

  #failByReply(cause: Error, wasSent: boolean): void {
    if (wasSent && !this.#failure) this.#race.hasBegun = true
    this.fail(cause)
  }

  /** Fastify sends what an async handler returns, even while an earlier response waits for the commit. This keeps it from doing so. */
  settle(result: PromiseLike<unknown>): Promise<unknown> {
    const reply = this.#reply
    this.#returnsPromise = true
    return Promise.resolve(result).then(
      (payload) => {
        this.#noteHandlerEnd()
        // Fastify sends no empty response to a caller that has gone.
        const isEmpty = payload === undefined && !this.isAnswered && !this.#awaitsReply
        if (isEmpty && this.#options.outlivesCaller && isCallerGone(reply)) reply.send()
        if (!this.isAnswered) return payload
        discard(payload)
        return this.#sent()
      },
      (error: unknown) => {
        this.#noteHandlerEnd()
        if (!this.isAnswered) {
          this.fail(error)
          throw error
        }
        if (!this.#isAbandoned) reply.log.error({ err: error }, 'the handler failed after it had answered')
        if (!this.transaction.isEnded) this.transaction.setRollbackOnly(error, true)
        return this.#sent()
      }
    )
  }

  #noteHandlerEnd(): void {
    const end = () => {
      this.isRunning = false
      this.onEnd?.()
    }
    // A query that the handler has started after its answer may not have reached the pool yet.
    if (this.#wasSent && !this.transaction.isLauncher) setImmediate(end)
    else end()
  }

  /** Unlike the reply itself, this never resolves before the response has left. */
  #sent(): Promise<void> {
    const reply = this.#reply
    return new Promise((resolve, reject) => Object.getPrototypeOf(reply).then.call(reply, resolve, reject))
  }

  /** The last `onSend` hook. It runs again for the error of a failed commit. A further response that arrives during the decision is dropped. */
  send(payload: unknown, done: Done): void {
    const reply = this.#reply
    if (this.#phase === 'deciding' || reply.raw.headersSent) {
      reply.log.warn('a second response to the request is dropped')
      discard(payload)
      return
    }
    const body = unpack(reply, payload)
    if (this.#phase === 'decided') {
      const sent = this.#isLate ? this.#race.answer(() => this.#errorInsteadOf(body)) : body
      this.#race.answer(() => this.#correctHead())
      done(null, sent)
      return
    }
    const head = headOf(reply)
    checkSendable(head, body)
    this.#race.noteWinner()
    this.#beginDecision()
    hold(body)
    void this.#decideAndSend(head, body, done)
  }

  #beginDecision(): void {
    this.#phase = 'deciding'
    // Undoing a timeout that fired earlier would make Fastify discard the response to that timeout.
    this.#undoTimeout = watchTimeout(this.#reply)
  }

  async #decideAndSend(head: Head, given: unknown, done: Done): Promise<void> {
    const reply = this.#reply
    const isAsked = this.#options.commitIf && head.status < 400 && !this.#failure && !this.transaction.isEnded
    const { body = given, error: thrown } = isAsked ? await this.#askCommitIf(head, given) : {}
    const error = (await this.#decide(head.status)) ?? thrown
    if (error) {
      discard(body)
      return this.#answerWith(error, () => this.#failSend(error, done))
    }
    this.#phase = 'decided'
    if (reply.raw.headersSent) return discard(body)
    // A second response may have changed the head in the meantime.
    restoreHead(reply, head)
    if (body !== given) removeHeader(reply, 'transfer-encoding')
    this.#correctHead()
    try {
      done(null, body)
    } catch (failure) {
      done(failure as Error)
    }
  }

  #failSend(error: HttpError, done: Done): void {
    try {
      done(error)
    } catch {
      // Fastify throws if its last error handler has already sent a thrown value that is no Error.
      const body = this.#errorInsteadOf(undefined)
      this.#correctHead()
      done(null, body)
    }
  }

  /** Resolves with the body, which takes the place of a stream. At a rollback it waits no longer. */
  async #askCommitIf({ status, headers }: Head, payload: unknown): Promise<{ body?: Buffer; error?: HttpError }> {
    const { transaction } = this
    const { commitIf, bufferLimit } = this.#options
    const ask = async () => {
      const body = await readBody(payload, transaction, bufferLimit)
      const answer = { statusCode: status, headers, body } as UpstreamAnswer
      if ((await commitIf!(answer, this.#reply.request)) !== true)
        this.fail(withReason(new Error('commitIf refused the answer')))
      return payload ? { body } : {}
    }
    try {
      return await Promise.race([ask(), new Promise<object>((resolve) => transaction.onAbort(() => resolve({})))])
    } catch (cause) {
      this.fail(cause)
      return {
        error: withStatus(new Error(`the answer cannot be committed: ${(cause as Error)?.message}`, { cause }), 500)
      }
    }
  }

  /** Gives the request to the error handler. That and its hooks run outside the transaction, which has ended. */
  async #answerWith(error: HttpError, send: (error: Error) => void): Promise<void> {
    await this.#restoreSession()
    this.#phase = 'decided'
    if (this.#reply.raw.headersSent) return
    // An error handler need not set a status.
    this.#checkpoint.restore(error.statusCode)
    this.#error = error
    this.#transactions.outside(() => this.#race.answer(() => send(error)))
  }

  async #restoreSession(): Promise<void> {
    if (this.transaction.outcome !== 'committed')
      await this.#transactions.outside(() => this.#checkpoint.restoreSession())
  }

  /** The calling code is a handler whose request has been given to the error handler. */
  get #isLate(): boolean {
    return (this.#isAbandoned || this.#race.hasBegun) && this.#error !== undefined && !this.#race.isAnswering
  }

  #errorInsteadOf(body: unknown): string {
    const { statusCode, code, message } = this.#error as HttpError & { code?: string }
    discard(body)
    this.#checkpoint.restore(statusCode)
    this.#reply.type('application/json; charset=utf-8')
    return JSON.stringify({ statusCode, code, message })
  }

  /** Resolves with the error that must replace the response, if any. */
  async #decide(status: number): Promise<HttpError | undefined> {
    const { transaction } = this
    if (this.awaitsUpstream)
      transaction.setRollbackOnly(
        this.#failure?.cause ?? withReason(new Error('the route answered before its upstream')),
        true
      )
    if (!transaction.isLauncher && status >= 400 && status < 500) {
      // The launcher may still commit, so running branches and calls must end first. If one fails, the status becomes 500.
      await transaction.complete().catch(() => {})
      return undefined
    }
    if (status >= 400) this.fail(new Error(`the route answered ${status}`))
    else if (this.isUnwanted) this.fail(this.#closedEarly())
    const failure = this.#failure
    if (failure) void transaction.rollback(orStatus(failure.cause, status))
    try {
      await transaction.complete()
      return undefined
    } catch (error) {
      // The route's own failure stands for a rollback, but not for one that is stuck.
      const isTold = !transaction.isLauncher || hasCode(error, 'SEATA_ROLLED_BACK') || error === this.#commitError
      return failure && isTold && !this.#race.claimsSuccess(status) ? undefined : toHttp(error as Error)
    }
  }

  /** Keeps the status and headers from telling the caller a wrong outcome. */
  #correctHead(): void {
    const { statusCode } = this.#reply
    const { isLauncher, isRollbackOnly, forbidsCommit, hasWorked, outcome } = this.transaction
    this.#checkpoint.afterHooks()
    if (!isLauncher && forbidsCommit) this.#reply.header(ROLLBACK_ONLY_HEADER, 'true')
    if (!isLauncher && hasWorked) this.#reply.header(HAS_WORKED_HEADER, 'true')
    if (isLauncher) {
      // An upstream's work in this transaction is no part of the caller's.
      removeHeader(this.#reply, HAS_WORKED_HEADER)
      removeHeader(this.#reply, ROLLBACK_ONLY_HEADER)
      // 503 invites the caller to repeat the request.
      const isStuck = hasCode(this.#error ?? this.#commitError, 'SEATA_NEEDS_OPERATOR')
      if (statusCode === 503 && (outcome !== 'rolledBack' || isStuck)) this.#reply.code(500)
      // The handler still runs, and may set a status of its own.
      if (statusCode < 400 && (this.#isAbandoned || (this.#race.hasBegun && this.#error)))
        this.#reply.code(this.#error?.statusCode ?? 503)
      if (this.#reply.statusCode === 503) inviteRetry(this.#reply)
    } else if ((statusCode < 400 && this.#failure) || (statusCode < 500 && isRollbackOnly)) {
      // A launcher in Java reads only the status.
      this.#reply.code(500)
    }
    setReport(this.#reply, this.transaction, this.#failure?.cause)
  }

  /** Answers in place of the handler, as at the timeout. */
  #abandonHandler(): void {
    if (this.isAnswered || this.#reply.sent || isCallerGone(this.#reply)) return
    this.#isAbandoned = true
    queueMicrotask(() => {
      // A listener of the transaction's signal may have answered in the meantime.
      if (this.#wasSent) return
      this.#beginDecision()
      this.transaction
        .complete()
        .catch((error) => this.#answerWith(toHttp(error), () => this.#reply.send(error)))
        .catch((err) => this.#reply.log.error({ err }, 'the error of a rollback could not be sent'))
    })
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
    return withReason(
      new Error(this.#reply.raw.headersSent ? 'the route answered with an error' : 'the caller hung up')
    )
  }
}

/** Proxies and clients repeat a request that got 503, so only a certain rollback that a retry may cure has it. */
function toHttp(error: Error): HttpError {
  const mayRetry =
    hasCode(error, 'SEATA_ROLLBACK_ONLY') && (isTemporary(error) || hasCode(error.cause, 'SEATA_ROLLED_BACK'))
  return withStatus(error, mayRetry || (hasCode(error, 'SEATA_ROLLED_BACK') && !isPermanent(error)) ? 503 : 500)
}

export function isCallerGone({ raw, request }: FastifyReply): boolean {
  return raw.destroyed === true || request.raw.socket?.destroyed === true
}
