// Registers the gateway in service registries, as a Seata server registers itself, so that clients find it without a change.

import { LOOPBACK_HOST, parseAddress } from '../../../tc-core/base/address.ts'
import type { Logger } from '../../../tc-core/base/logger.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { withDeadline } from '../../../tc-core/base/timing.ts'
import { Registration, type RegistrationHealth } from './registration.ts'
import { parseRegistryUrl } from './url.ts'

/** How long a stop waits for the registries (ms). An entry that was not removed by then expires. */
const WITHDRAW_MS = 2_000

export class Registries {
  readonly #registrations: readonly Registration[]
  readonly #logger: Logger
  #isAnnounced = false

  /** @param urls valid URLs; repeated ones count once */
  constructor(urls: readonly string[], logger: Logger) {
    this.#logger = logger
    const registries = new Map(urls.flatMap(parseRegistryUrl).map((url) => [url.shown, url]))
    this.#registrations = [...registries.values()].map((url) => new Registration(url, logger))
  }

  /**
   * Keeps the gateway registered from now on. Further calls do nothing.
   * @param transaction `host:port` for Seata clients
   * @param control `host:port` of the HTTP server
   */
  announce(transaction: string, control: string): void {
    if (this.#isAnnounced) return
    this.#isAnnounced = true
    const entry = { transaction: parseAddress(transaction)!, control: parseAddress(control)! }
    if (this.#registrations.length > 0 && LOOPBACK_HOST.test(entry.transaction.host)) {
      this.#logger.warn(
        { address: transaction },
        'registers an address that only this machine can reach; see --advertise'
      )
    }
    for (const registration of this.#registrations) registration.start(entry)
  }

  /** Removes the entries. Resolves within two seconds, also if a registry does not answer. */
  async withdraw(): Promise<void> {
    await withDeadline(systemRuntime, WITHDRAW_MS, Promise.all(this.#registrations.map((one) => one.stop())))
  }

  get health(): readonly RegistrationHealth[] {
    return this.#registrations.map((registration) => registration.health)
  }
}
