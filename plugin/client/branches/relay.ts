// Sends the messages of an outbox in the background. No transaction waits for it, and it holds no connection while a
// handler runs.
import { AsyncLocalStorage } from 'node:async_hooks'
import { type Logger, RateLimited } from '../../../tc-core/base/logger.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { backoff, withDeadline } from '../../../tc-core/base/timing.ts'
import { untraced } from '../../../tc-core/base/untraced.ts'
import { NeedsOperator } from '../common/errors.ts'
import { Running } from '../common/running.ts'
import { inMessageSpan } from '../common/tracing.ts'
import type { MessageContext } from './definitions.ts'
import { type Details, MAX_PAUSE_MS, type Message, type Outbox } from './outbox.ts'

const POLL_MS = 1_000
const FIRST_PAUSE_MS = 1_000
/** A lease is this much longer than the handler's timeout, to record the result. */
const LEASE_MARGIN_MS = 5_000
export const MAX_SENDING = 16
/** A success ends the pauses of the others at most this often, so that messages that always fail are not hammered. */
export const WAKE_INTERVAL_MS = 10_000

const sending = new AsyncLocalStorage<string>()

/** The XID of the message whose handler is calling, or an empty text. */
export const sendingXid = (): string => sending.getStore() ?? ''

export interface RelayOptions {
  readonly name: string
  readonly timeout: number
  readonly retention: number
  readonly log: Logger
  run(input: never, context: MessageContext): unknown
}

export class Relay {
  readonly #outbox: Outbox
  readonly #options: RelayOptions
  readonly #sending = new Running<object>()
  readonly #warnings = new RateLimited()
  /** Handlers must not run in the transaction of the code that has woken the relay. */
  readonly #outside = AsyncLocalStorage.snapshot()
  #timer: NodeJS.Timeout | undefined
  #leasing: Promise<void> | undefined
  #isDue = false
  #hasSucceeded = false
  #wokenAt = -Infinity

  constructor(outbox: Outbox, options: RelayOptions) {
    this.#outbox = outbox
    this.#options = options
  }

  start(): void {
    this.#timer ??= setInterval(() => this.wake(), POLL_MS).unref()
  }

  /** Stores a message. Unless older ones are due, this process leases it in the same statement. */
  async add(key: string, input: unknown, details: Details): Promise<void> {
    if (details.delay) return void (await this.#outbox.add(key, input, 0, details))
    const maySendNow = this.#timer && !this.#isDue && !this.#leasing && this.#sending.size < MAX_SENDING
    if (!maySendNow) return this.#outbox.add(key, input, 0, details).then(() => this.wake())
    const adding = this.#outbox.add(key, input, this.#options.timeout + LEASE_MARGIN_MS, details)
    this.#outside(() =>
      this.#track(
        key,
        adding.then(
          (message) => message && this.#send(message),
          () => {}
        )
      )
    )
    await adding
  }

  wake(): void {
    this.#isDue = true
    this.#leaseIfDue()
  }

  /** Resolves when the running attempts have ended. */
  async stop(): Promise<void> {
    clearInterval(this.#timer)
    this.#timer = undefined
    await this.#leasing
    await this.#sending.ended()
  }

  #leaseIfDue(): void {
    const capacity = MAX_SENDING - this.#sending.size
    if (!this.#isDue || !this.#timer || this.#leasing || capacity === 0) return
    this.#isDue = false
    this.#leasing = this.#outside(() => this.#lease(capacity))
      .catch((err) => this.#warn({ err }, 'the outbox cannot be read'))
      .finally(() => {
        this.#leasing = undefined
        this.#leaseIfDue()
      })
  }

  async #lease(capacity: number): Promise<void> {
    this.#passSuccessOn()
    const ms = this.#options.timeout + LEASE_MARGIN_MS
    const { messages, hasMore } = await untraced(() => this.#outbox.lease(capacity, ms))
    this.#isDue ||= hasMore
    for (const message of messages) this.#track(message.key, this.#send(message))
  }

  /** A success shows that the receiver is back, so the messages that have failed need not wait for their turn. */
  #passSuccessOn(): void {
    const now = performance.now()
    if (!this.#hasSucceeded || now < this.#wokenAt + WAKE_INTERVAL_MS) return
    this.#hasSucceeded = false
    this.#wokenAt = now
    this.#outbox.endPauses()
  }

  #track(key: string, attempt: Promise<void>): void {
    this.#sending.set(attempt, attempt)
    attempt
      .catch((err) => this.#warn({ err, key }, 'an attempt could not be recorded, so its message will be sent again'))
      .finally(() => {
        this.#sending.delete(attempt)
        this.#leaseIfDue()
      })
  }

  async #send(message: Message): Promise<void> {
    const { name, run, timeout, retention, log } = this.#options
    const { key, input, attempts, xid = key.replace(/:[^:]*$/, ''), traceparent = '' } = message
    const controller = new AbortController()
    const context = { key, xid, attempt: attempts, signal: controller.signal }
    const attempt = async () =>
      withDeadline(systemRuntime, timeout, Promise.resolve(sending.run(xid, run, input as never, context)), () => {
        controller.abort(new Error(`it took longer than ${timeout} ms`))
        throw controller.signal.reason
      })
    try {
      await inMessageSpan({ name, xid, traceparent, attempts }, attempt)
    } catch (err) {
      const pause = err instanceof NeedsOperator ? undefined : backoff(attempts, FIRST_PAUSE_MS, MAX_PAUSE_MS)
      if (pause === undefined) log.error({ err, key, action: name }, 'a message needs an operator')
      else this.#warn({ err, key, attempts }, 'a message could not be sent, and will be retried')
      return untraced(() => this.#outbox.markFailed(message, String((err as Error)?.message || err), pause))
    }
    this.#hasSucceeded = true
    await untraced(() => this.#outbox.markSent(message, retention))
  }

  #warn(fields: object, text: string): void {
    const { log, name } = this.#options
    this.#warnings.pass(performance.now(), (held) => log.warn({ ...fields, action: name, held }, text))
  }
}
