// The gateways that have a link to this node.
import type { Logger } from '../../base/logger.ts'
import type { Clock } from '../../base/runtime.ts'
import type { LinkIdentity } from '../../link/link-attempt.ts'
import type { LinkConnection } from '../../link/link-connection.ts'
import * as f from '../../link/link-frames.ts'
import type { LinkEnd } from '../../link/link-server.ts'
import { Departures, type GatewaysSeen } from './departures.ts'
import { GatewayLink, type GatewayLinkOwner } from './gateway-link.ts'

export interface GatewaysOptions extends Omit<GatewayLinkOwner, 'placeChanged' | 'used'> {
  readonly logger: Logger
  readonly clock: Clock
  /** Undefined unless the gateway is that of a peer. */
  addressOfPeer(gateway: string): string | undefined
  /** A gateway has connected. */
  up(gateway: GatewayLink): void
}

export class Gateways {
  readonly all = new Set<GatewayLink>()
  readonly #options: GatewaysOptions
  readonly #departures: Departures

  constructor(options: GatewaysOptions) {
    this.#options = options
    this.#departures = new Departures(options.clock)
  }

  get seen(): GatewaysSeen {
    return this.#departures.seen([...this.all].map(({ name }) => name))
  }

  dismiss(name: string): boolean {
    return this.#departures.dismiss(name)
  }

  add(connection: LinkConnection, hello: Pick<LinkIdentity, 'name' | 'writer'>): LinkEnd {
    const { logger, up, addressOfPeer, ...owner } = this.#options
    const { name } = hello
    const address = addressOfPeer(name)
    const isPeer = address !== undefined
    // A peer counts even if it never announces an address, as in an app without HTTP.
    let servedAt: GatewayLink['place'] = isPeer ? { name, transaction: address, control: address } : null
    let isStopping = false
    // A gateway may have several links for a moment, and some only test a path.
    const isOnlyLink = () =>
      ![...this.all].some((other) => other !== gateway && other.name === name && (isPeer || other.place))
    const gateway: GatewayLink = new GatewayLink(hello, connection, {
      ...owner,
      placeChanged: () => {
        if (gateway.place && !servedAt && isOnlyLink()) this.#departures.arrived(gateway.place)
        servedAt ??= gateway.place
        isStopping = gateway.place === null
        this.#sendAddresses()
      },
      used: () => {
        for (const other of this.all) if (other !== gateway && other.writer === gateway.writer) other.replaced()
      }
    })
    if (servedAt && isOnlyLink()) this.#departures.arrived(servedAt)
    this.all.add(gateway)
    logger.info({ gateway: gateway.name }, 'a gateway connected')
    up(gateway)
    return {
      frame: (frame) => gateway.frame(frame),
      closed: () => {
        this.all.delete(gateway)
        if (servedAt && isOnlyLink())
          this.#departures.left(name, servedAt, !isStopping, isPeer, gateway.place ?? servedAt)
        gateway.closed()
        this.#sendAddresses()
        logger.info({ gateway: gateway.name }, 'a gateway disconnected')
      }
    }
  }

  sendAll(frame: f.LinkFrame): void {
    for (const gateway of this.all) gateway.send(frame)
  }

  /** Gateways do not know each other: the nodes tell each of them about the others. */
  #sendAddresses(): void {
    const addresses = [...this.all].flatMap(({ place }) => place ?? [])
    this.sendAll({ type: f.Gateways.code, json: JSON.stringify(addresses) })
  }
}
