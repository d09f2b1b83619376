// Sends the messages of an outbox in the background. No transaction waits for it, and it holds no connection while a
// handler runs.
import { AsyncLocalStorage } from 'node:async_hooks'
import { type Logger, RateLimited } from '../../../tc-core/base/logger.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { backoff, withDeadline } from '../../../tc-core/base/timing.ts'
import { untraced } from '../../../tc-core/base/untraced.ts'
import { NeedsOperator } from '../common/errors.ts'
import { Running } from '../common/running.ts'
import type { MessageContext } from './definitions.ts'
import { MAX_PAUSE_MS, type Message, type Outbox } from './outbox.ts'

const POLL_MS = 1_000
const FIRST_PAUSE_MS = 1_000
/** A lease is this much longer than the handler's timeout, to record the result. */
const LEASE_MARGIN_MS = 5_000
export const MAX_SENDING = 16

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

  constructor(outbox: Outbox, options: RelayOptions) {
    this.#outbox = outbox
    this.#options = options
  }

  start(): void {
    this.#timer ??= setInterval(() => this.wake(), POLL_MS).unref()
  }

  /** Stores a message. Unless older ones are due, this process leases it in the same statement. */
  async add(key: string, input: unknown): Promise<void> {
    const maySendNow = this.#timer && !this.#isDue && !this.#leasing && this.#sending.size < MAX_SENDING
    if (!maySendNow) return this.#outbox.add(key, input).then(() => this.wake())
    const adding = this.#outbox.add(key, input, this.#options.timeout + LEASE_MARGIN_MS)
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
    const messages = await untraced(() => this.#outbox.lease(capacity, this.#options.timeout + LEASE_MARGIN_MS))
    this.#isDue ||= messages.length === capacity
    for (const message of messages) this.#track(message.key, this.#send(message))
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
    const { key, input, attempts } = message
    const controller = new AbortController()
    const context = { key, xid: key.replace(/:[^:]*$/, ''), attempt: attempts, signal: controller.signal }
    try {
      await withDeadline(systemRuntime, timeout, Promise.resolve(run(input as never, context)), () => {
        controller.abort(new Error(`it took longer than ${timeout} ms`))
        throw controller.signal.reason
      })
    } catch (err) {
      const pause = err instanceof NeedsOperator ? undefined : backoff(attempts, FIRST_PAUSE_MS, MAX_PAUSE_MS)
      if (pause === undefined) log.error({ err, key, action: name }, 'a message needs an operator')
      else this.#warn({ err, key, attempts }, 'a message could not be sent, and will be retried')
      return untraced(() => this.#outbox.markFailed(message, String((err as Error)?.message || err), pause))
    }
    await untraced(() => this.#outbox.markSent(message, retention))
  }

  #warn(fields: object, text: string): void {
    const { log, name } = this.#options
    this.#warnings.pass(performance.now(), (held) => log.warn({ ...fields, action: name, held }, text))
  }
}
