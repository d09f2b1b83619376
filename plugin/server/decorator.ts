// `app.seata`: what the plugin offers to the code of the app.

import type { AddressInfo } from 'node:net'
import type { FastifyInstance } from 'fastify'
import type { NodeHealth } from '../../tc-core/node/single-node.ts'
import type { ClusterHealth, JavaHealth } from '../backend/backend-port.ts'
import '../decorator/decorator.ts'
import { extendSeata, type LocalCoordinator, offerCoordinator } from '../decorator/decorator.ts'
import type { GatewayContext } from './gateway-context.ts'
import type { ClientsHealth } from './worker-messages.ts'

interface Clients extends ClientsHealth {
  /** The Java servers of the option `upstream`. */
  readonly upstreams?: readonly JavaHealth[]
}

/** The health of a coordinator in one process. */
export interface CoordinatorHealth extends NodeHealth, Clients {}
/** The health of a gateway. */
export interface GatewayHealth extends ClusterHealth, Clients {}
export type SeataHealth = CoordinatorHealth | GatewayHealth

export interface Seata {
  /** The address for Seata clients; null until the app is ready. */
  readonly address: AddressInfo | null
  /**
   * The URL of the HTTP routes, without a slash at its end. Empty until their server listens, and if there are none.
   */
  readonly routesUrl: string
  /** URL of the store; for a gateway, the configured nodes. */
  readonly store: string
  health(): SeataHealth
  /**
   * Leaves registries and discovery, and resolves when clients have had the time to notice. `app.close()` does the
   * same, but the routes for discovery no longer answer then.
   * @param ms default: the option `shutdownWait`
   */
  withdraw(ms?: number): Promise<void>
}

declare module 'fastify' {
  interface SeataDecorator extends Seata {}
}

export function decorate(
  app: FastifyInstance,
  {
    address,
    served,
    routesAddress,
    backend,
    state,
    config,
    connectLocally,
    withdraw
  }: GatewayContext & Pick<Seata, 'withdraw'>,
  beforeStop: LocalCoordinator['beforeStop']
): void {
  let isReady = false
  app.addHook('onReady', async () => {
    isReady = true
  })
  extendSeata(app, {
    get address() {
      return isReady ? address : null
    },
    get routesUrl() {
      return served.size > 0 ? routesAddress.urls.localUrl : ''
    },
    get store() {
      return backend.store
    },
    health: state,
    withdraw
  } satisfies Seata)
  offerCoordinator(app, { connect: connectLocally, beforeStop, hasPeers: config.peers })
}
