// Where other processes reach the HTTP routes of an app.
import type { AddressInfo } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { formatAddress, parseAddress } from '../../tc-core/base/address.ts'

export interface HttpAddress {
  /** Empty if the app does not listen, or only on a Unix socket. */
  readonly url: string
  /** The same for processes that use the same network interfaces. */
  readonly localUrl: string
}

export class RoutesAddress {
  readonly #app: FastifyInstance
  /** Without a slash at its end. The scope of the app in which the plugin is registered may have a prefix too. */
  readonly #path: string
  readonly #host: string

  /** @param advertised `host:port` for Seata clients, with the host name that other machines know */
  constructor(app: FastifyInstance, prefix: string, advertised: string) {
    this.#app = app
    this.#path = `/${app.prefix}/${prefix}`.replace(/\/+/g, '/').replace(/\/$/, '')
    this.#host = advertised.slice(0, advertised.lastIndexOf(':'))
  }

  /** The same routes at the `host:port` of another gateway. */
  urlAt(address: string): string {
    return `${this.#app.initialConfig.https ? 'https' : 'http'}://${address}${this.#path}`
  }

  /** `host:port`, written as the advertised address is. */
  get control(): string {
    return `${this.#host}:${this.#listens?.port ?? 0}`
  }

  get urls(): HttpAddress {
    const listens = this.#listens
    if (!listens) return { url: '', localUrl: '' }
    const urlOn = (address: string) => this.urlAt(formatAddress({ address, port: listens.port }))
    const local = listens.address === '0.0.0.0' ? '127.0.0.1' : listens.address === '::' ? '::1' : listens.address
    return { url: urlOn(parseAddress(this.control)!.host), localUrl: urlOn(local) }
  }

  get #listens(): AddressInfo | null {
    const address = this.#app.server.address()
    return typeof address === 'string' ? null : address
  }
}
