// Registers the gateway in service registries, as a Seata server registers itself, so that clients find it without a
// change.

import { isIP } from 'node:net'
import { type Address, LOOPBACK_HOST, parseAddress } from '../../../tc-core/base/address.ts'
import type { Logger } from '../../../tc-core/base/logger.ts'
import { type Clock, systemRuntime } from '../../../tc-core/base/runtime.ts'
import { withDeadline } from '../../../tc-core/base/timing.ts'
import { Registration, type RegistrationHealth } from './registration.ts'
import { resolved } from './resolve.ts'
import { parseRegistryUrl } from './url.ts'

/** How long a stop waits for the registries (ms). An entry that was not removed by then expires. */
const WITHDRAW_MS = 2_000

export class Registries {
  readonly #create: () => Registration[]
  #registrations: readonly Registration[]
  readonly #logger: Logger
  readonly #clock: Clock
  /** By host name: the IP address that is registered in its place. */
  readonly #addresses = new Map<string, string>()
  #isAnnounced = false
  #hasWithdrawn = false
  /** Set while the entries are being removed. */
  #removal: Promise<void> | null = null

  /** @param urls valid URLs; repeated ones count once */
  constructor(urls: readonly string[], logger: Logger, clock: Clock = systemRuntime) {
    this.#logger = logger
    this.#clock = clock
    const registries = new Map(urls.flatMap(parseRegistryUrl).map((url) => [url.shown, url]))
    this.#create = () => [...registries.values()].map((url) => new Registration(url, logger, undefined, clock))
    this.#registrations = this.#create()
  }

  /** From now on, the host name in this `host:port` is registered as the IP address that it has now. */
  async resolve(advertised: string, listeningHost: string): Promise<void> {
    const named = parseAddress(advertised)!
    const { host } = await resolved(named)
    // Many systems map their own name to loopback, while clients elsewhere resolve it to the real address.
    const isOnlyLocal = LOOPBACK_HOST.test(host) && !LOOPBACK_HOST.test(listeningHost)
    if (isIP(host) && !isOnlyLocal) this.#addresses.set(named.host, host)
    else if (!isIP(named.host))
      this.#logger.warn({ host: named.host }, 'registers its host name, because it finds no address that others reach')
  }

  #registered(text: string): Address {
    const { host, port } = parseAddress(text)!
    return { host: this.#addresses.get(host) ?? host, port }
  }

  /**
   * Keeps the gateway registered from now on. It does nothing while that holds already, or entries are being removed.
   * @param transaction `host:port` for Seata clients
   * @param control `host:port` of the HTTP server
   */
  announce(transaction: string, control: string): void {
    if (this.#isAnnounced || this.#removal || this.#hasWithdrawn) return
    this.#isAnnounced = true
    const entry = { transaction: this.#registered(transaction), control: this.#registered(control) }
    if (this.#registrations.length > 0 && LOOPBACK_HOST.test(entry.transaction.host)) {
      this.#logger.warn(
        { address: transaction },
        'registers an address that only this machine can reach; see --advertise'
      )
    }
    for (const registration of this.#registrations) registration.start(entry)
  }

  /** Removes the entries until the next `announce`. */
  pause(): void {
    if (this.#isAnnounced) this.#removal = this.#remove()
  }

  /** Removes the entries for good. Resolves within two seconds, even if a registry does not answer. */
  async withdraw(): Promise<void> {
    this.#hasWithdrawn = true
    this.pause()
    if (this.#removal) await withDeadline(this.#clock, WITHDRAW_MS, this.#removal)
  }

  async #remove(): Promise<void> {
    this.#isAnnounced = false
    await Promise.all(this.#registrations.map((one) => one.stop()))
    this.#registrations = this.#create()
    this.#removal = null
  }

  get health(): readonly RegistrationHealth[] {
    return this.#registrations.map((registration) => registration.health)
  }
}
