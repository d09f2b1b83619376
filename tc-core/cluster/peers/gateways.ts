// The gateways that have a link to this node.
import type { Logger } from '../../base/logger.ts'
import type { LinkIdentity } from '../../link/link-attempt.ts'
import type { LinkConnection } from '../../link/link-connection.ts'
import * as f from '../../link/link-frames.ts'
import type { LinkEnd } from '../../link/link-server.ts'
import { GatewayLink, type GatewayLinkOwner } from './gateway-link.ts'

export interface GatewaysOptions extends Omit<GatewayLinkOwner, 'placeChanged' | 'used'> {
  readonly logger: Logger
  /** A gateway has connected. */
  up(gateway: GatewayLink): void
}

export class Gateways {
  readonly all = new Set<GatewayLink>()
  readonly #options: GatewaysOptions

  constructor(options: GatewaysOptions) {
    this.#options = options
  }

  add(connection: LinkConnection, hello: Pick<LinkIdentity, 'name' | 'writer'>): LinkEnd {
    const { logger, up, ...owner } = this.#options
    const gateway: GatewayLink = new GatewayLink(hello, connection, {
      ...owner,
      placeChanged: () => this.#sendAddresses(),
      used: () => {
        for (const other of this.all) if (other !== gateway && other.writer === gateway.writer) other.replaced()
      }
    })
    this.all.add(gateway)
    logger.info({ gateway: gateway.name }, 'a gateway connected')
    up(gateway)
    return {
      frame: (frame) => gateway.frame(frame),
      closed: () => {
        this.all.delete(gateway)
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
