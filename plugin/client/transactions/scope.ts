// What a launcher and a participant have in common: the context, the work in progress, and a decision that is made only once.
import type { AsyncLocalStorage } from 'node:async_hooks'
import type { Span } from '@opentelemetry/api'
import type { Logger } from '../../../tc-core/base/logger.ts'
import type { Clock } from '../../../tc-core/base/runtime.ts'
import { type Outcome, SeataError } from '../common/errors.ts'
import type { Running } from '../common/running.ts'
import { inSpan } from '../common/tracing.ts'
import type { Requests } from './requests.ts'
import type { ManagedTransaction, Work } from './transaction.ts'

/** What the transactions of one client share. */
export interface Shared {
  readonly storage: AsyncLocalStorage<Scope | undefined>
  readonly open: Running<Scope>
  readonly requests: Requests
  readonly clock: Clock
  readonly log: Logger
}

export interface Decision {
  readonly outcome: Outcome
  /** What `complete` rejects with. */
  readonly error?: SeataError
}

/** The part of a transaction that runs in one piece of work. */
export abstract class Scope implements ManagedTransaction {
  readonly xid: string
  abstract readonly isLauncher: boolean
  /** The span of the transaction, if this process has begun it. */
  readonly span: Span | undefined
  outcome: Outcome | undefined
  protected readonly shared: Shared
  /** Set when the transaction can no longer commit. */
  #doom: { readonly cause: unknown } | undefined
  #decision: Promise<Decision> | undefined
  /** Creating a signal is expensive, and most transactions need none. */
  #controller: AbortController | undefined
  #abortion: { readonly reason: unknown } | undefined
  #onAbort: Set<(reason: unknown) => void> | undefined
  #tracked = 0
  #onIdle: (() => void) | undefined
  #stopListening: (() => void) | undefined

  constructor(xid: string, shared: Shared, span: Span | undefined) {
    this.xid = xid
    this.shared = shared
    this.span = span
    shared.open.set(this, this)
  }

  /** Carries out a successful end. Never rejects. */
  protected abstract succeed(): Promise<Decision>
  /** Carries out a failed end. Never rejects. */
  protected abstract fail(cause: unknown): Promise<Decision>
  abstract commit(): Promise<void>

  get isEnded(): boolean {
    return this.#decision !== undefined
  }

  get isRollbackOnly(): boolean {
    return this.#doom !== undefined
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    if (this.#abortion) this.#controller.abort(this.#abortion.reason)
    return this.#controller.signal
  }

  /** Calls `listener` when the work is to be given up. Returns a function that removes it. */
  onAbort(listener: (reason: unknown) => void): () => void {
    const listeners = (this.#onAbort ??= new Set()).add(listener)
    return () => void listeners.delete(listener)
  }

  /** Rolls back when the signal is aborted, also if it is already. */
  follow(signal: AbortSignal): void {
    const abort = () => void this.rollback(signal.reason)
    if (signal.aborted) return abort()
    signal.addEventListener('abort', abort)
    this.#stopListening = () => signal.removeEventListener('abort', abort)
  }

  setRollbackOnly(cause?: unknown): void {
    this.#doom ??= { cause }
  }

  assertOpen(): void {
    if (!this.isEnded) return
    const details = { xid: this.xid, cause: this.#doom?.cause }
    throw new SeataError('SEATA_TRANSACTION_ENDED', `the transaction ${this.xid} has ended`, details)
  }

  enter<T>(callback: () => T): T {
    return this.shared.storage.run(this, inSpan, this.isLauncher ? this.span : undefined, callback) as T
  }

  run<T>(work: Work<T>): Promise<T> {
    return this.enter(async () => await work(this))
  }

  async track<T>(work: () => Promise<T>): Promise<T> {
    this.assertOpen()
    this.#tracked++
    try {
      return await work()
    } finally {
      if (--this.#tracked === 0) this.#onIdle?.()
    }
  }

  async complete(): Promise<void> {
    const { error } = await (this.#decision ??= this.#decide())
    if (error) throw error
  }

  async rollback(cause?: unknown): Promise<Outcome> {
    return (await this.abandon(cause)).outcome
  }

  /** Like `rollback`, with the whole decision. A commit that still waits for tracked work becomes a rollback as well. */
  abandon(cause: unknown): Promise<Decision> {
    const isWaiting = this.#onIdle !== undefined
    if (this.#decision && !isWaiting) return this.#decision
    this.setRollbackOnly(cause)
    this.#onIdle?.()
    return (this.#decision ??= this.#decide(false))
  }

  async #decide(waits = true): Promise<Decision> {
    if (waits && this.#tracked > 0) {
      await new Promise<void>((resolve) => (this.#onIdle = resolve))
      this.#onIdle = undefined
    }
    this.#stopListening?.()
    this.beforeDecision()
    const doom = this.#doom
    const deciding = doom ? this.fail(doom.cause) : this.succeed()
    // Listeners may call this object, so they run only when the decision has been stored.
    if (doom) queueMicrotask(() => this.#abort(doom.cause))
    const decision = await deciding
    this.outcome = decision.outcome
    if (decision.outcome === 'rolledBack') this.#abort(decision.error)
    this.shared.open.delete(this)
    return decision
  }

  /** The last chance to make the transaction rollback-only. */
  protected beforeDecision(): void {}

  #abort(reason: unknown): void {
    if (this.#abortion) return
    this.#abortion = { reason }
    for (const listener of this.#onAbort ?? []) listener(reason)
    this.#controller?.abort(reason)
  }
}
