// Where other processes reach the HTTP routes of an app.
import type { AddressInfo } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { formatAddress, LOOPBACK_HOST, parseAddress, reachable } from '../../tc-core/base/address.ts'
import type { Config } from '../config/config.ts'

export interface HttpAddress {
  /** The URL for other machines. Empty if the app does not listen, or only on a Unix socket. */
  readonly url: string
  /** The URL for processes that use the same network interfaces. */
  readonly localUrl: string
}

interface Process {
  readonly config: Pick<Config, 'routesAddress' | 'tls'>
  readonly isCommand: boolean
}

export class RoutesAddress {
  readonly #app: FastifyInstance
  /**
   * The path of our routes, without a trailing slash. It includes the prefix of the scope in which the plugin is
   * registered.
   */
  readonly #path: string
  readonly #host: string
  readonly #scheme: string

  /** @param advertised `host:port` for Seata clients, with the host name that other machines know */
  constructor(app: FastifyInstance, prefix: string, advertised: string, { config, isCommand }: Process) {
    this.#app = app
    this.#path = `/${app.prefix}/${prefix}`.replace(/\/+/g, '/').replace(/\/$/, '')
    const { host } = parseAddress(advertised)!
    const own = parseAddress(config.routesAddress)?.host
    // At a loopback address, other machines would reach themselves.
    const isUseless = !own || ['0.0.0.0', '::'].includes(own) || (LOOPBACK_HOST.test(own) && !LOOPBACK_HOST.test(host))
    this.#host = isUseless ? host : own
    this.#scheme = (own || isCommand ? config.tls !== 'optional' : app.initialConfig.https) ? 'https' : 'http'
  }

  /** The same routes at the `host:port` of another gateway. */
  urlAt(address: string): string {
    return `${this.#scheme}://${address}${this.#path}`
  }

  /** `host:port`, for other machines. */
  get control(): string {
    return formatAddress({ host: this.#host, port: this.#listens?.port ?? 0 })
  }

  /** `host:port` where the server itself listens; empty if that is `control`. */
  get direct(): string {
    const listens = this.#listens
    const direct = listens ? formatAddress({ host: reachable(listens.address), port: listens.port }) : ''
    return direct === this.control ? '' : direct
  }

  /** Replaces `direct` if the routes do not include the API, which port 0 signals: see `servesApi`. */
  get withoutApi(): string {
    return formatAddress({ host: this.#host, port: 0 })
  }

  get urls(): HttpAddress {
    const listens = this.#listens
    if (!listens) return { url: '', localUrl: '' }
    const urlOn = (address: string) => this.urlAt(formatAddress({ address, port: listens.port }))
    const local = listens.address === '0.0.0.0' ? '127.0.0.1' : listens.address === '::' ? '::1' : listens.address
    return { url: urlOn(this.#host), localUrl: urlOn(local) }
  }

  get #listens(): AddressInfo | null {
    const address = this.#app.server.address()
    return typeof address === 'string' ? null : address
  }
}
