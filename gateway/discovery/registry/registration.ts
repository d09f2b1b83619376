// Keeps the gateway registered in one registry, whatever happens to the registry. It logs changes, not attempts.

import type { Logger } from '../../../tc-core/base/logger.ts'
import { type Clock, systemRuntime } from '../../../tc-core/base/runtime.ts'
import { backoff, pause } from '../../../tc-core/base/timing.ts'
import { untraced } from '../../../tc-core/base/untraced.ts'
import { KINDS } from './kinds.ts'
import {
  type Entry,
  NotListed,
  type OpenRegistry,
  type Registry,
  type RegistryUrl,
  withoutSecrets
} from './registry.ts'

/** The pauses after failures: the first one, and the longest (ms). */
const FIRST_PAUSE_MS = 500
const LONGEST_PAUSE_MS = 10_000
/** Attempts after which a new entry has to be listed: 3.5 s after the first one. */
const LISTED_AFTER = 3
/** Different reasons that are logged while the registry fails. */
const MAX_REASONS = 10

export interface RegistrationHealth {
  /** The registry's URL without login. */
  readonly registry: string
  readonly registered: boolean
  /** Why the gateway is not registered; null if it is, or if the registry has not had the time to list it. */
  readonly trouble: string | null
}

export class Registration {
  readonly #url: RegistryUrl
  readonly #logger: Logger
  readonly #load: () => Promise<OpenRegistry>
  readonly #clock: Clock
  #registry: Registry | null = null
  #registered = false
  #trouble: string | null = null
  /** The reasons for failures that were logged since the gateway was last registered. */
  readonly #reasons = new Set<string>()
  readonly #stopping = new AbortController()
  #running: Promise<void> = Promise.resolve()

  constructor(
    url: RegistryUrl,
    logger: Logger,
    load: () => Promise<OpenRegistry> = KINDS[url.kind]!.load,
    clock: Clock = systemRuntime
  ) {
    this.#url = url
    this.#load = load
    this.#clock = clock
    this.#logger = logger
  }

  get health(): RegistrationHealth {
    return { registry: this.#url.shown, registered: this.#registered, trouble: this.#trouble }
  }

  start(entry: Entry): void {
    this.#running = untraced(() => this.#run(entry))
  }

  async #run(entry: Entry): Promise<void> {
    let failures = 0
    const { signal } = this.#stopping
    while (!signal.aborted) {
      try {
        this.#registry ??= (await this.#load())(this.#url, entry)
        await this.#registry.keep()
        failures = 0
        this.#succeeded()
      } catch (error) {
        this.#failed(error as Error, failures++)
      }
      const ms = backoff(failures, FIRST_PAUSE_MS, LONGEST_PAUSE_MS) || this.#registry!.period
      await pause(this.#clock, ms, signal)
    }
  }

  #succeeded(): void {
    if (!this.#registered) this.#logger.info({ registry: this.#url.shown }, 'registered in a service registry')
    this.#registered = true
    this.#trouble = null
    this.#reasons.clear()
  }

  #failed(error: Error, failuresBefore: number): void {
    // One lost heartbeat changes nothing: the entry outlives several.
    if (this.#registered && failuresBefore === 0) return
    this.#registered = false
    if (error instanceof NotListed && failuresBefore < LISTED_AFTER) return
    const trouble = withoutSecrets(error.message, this.#url)
    this.#trouble = trouble
    const reason = trouble.replace(/\d+/g, '') // without ports and times, which differ each time
    if (this.#reasons.has(reason) || this.#reasons.size >= MAX_REASONS) return
    this.#reasons.add(reason)
    this.#logger.warn({ registry: this.#url.shown, trouble }, 'cannot register in a service registry; keeps trying')
  }

  /** Removes the entry. Resolves when the registry has confirmed that, or has failed to. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#running
    const wasRegistered = this.#registered
    this.#registered = false
    try {
      // Remove the entry even if the last attempt failed, because the registry may have executed it.
      await untraced(() => this.#registry?.remove())
      if (wasRegistered) this.#logger.info({ registry: this.#url.shown }, 'left a service registry')
    } catch (error) {
      if (!wasRegistered) return
      const trouble = withoutSecrets((error as Error).message, this.#url)
      this.#logger.warn({ registry: this.#url.shown, trouble }, 'cannot leave a service registry; the entry expires')
    }
  }
}
