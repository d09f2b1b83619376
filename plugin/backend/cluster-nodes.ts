// The backend for a cluster, whose nodes the gateway reaches over links.

import { randomBytes } from 'node:crypto'
import { hostname } from 'node:os'
import { leaderlessFamily, routeFamily } from '../../gateway/clients/metrics.ts'
import { NodeRecord } from '../../gateway/migration/node-record.ts'
import { Links, type LinksOptions } from '../../gateway/nodes/links.ts'
import type { GatewayAddress } from '../../tc-core/link/contract.ts'
import { storeIdOf } from '../../tc-core/link/store-id.ts'
import type { BackendOptions, NodesBackend } from './backend-port.ts'
import { Readiness } from './readiness.ts'

export interface ClusterOptions extends BackendOptions {
  /** Further options for links that are encrypted, or that connect the workers of one command. */
  readonly transport: Partial<Pick<LinksOptions, 'key' | 'runtime' | 'ownNode'>>
  /** Maps the gateways to the addresses that discovery shows for them. */
  readonly shown: (gateways: readonly GatewayAddress[]) => readonly GatewayAddress[]
}

/**
 * A default name with a random suffix. In containers, all processes may have the same pid, and on one network the same
 * host name.
 */
export const randomName = (stem = '') => `${stem || hostname()}:${randomBytes(3).toString('hex')}`

export function linksOptionsOf({ config, logger, transport }: ClusterOptions): LinksOptions {
  return {
    nodes: config.nodes.split(','),
    cluster: config.cluster,
    storeId: config.storeId,
    key: config.clusterKey,
    acceptedKey: config.acceptedClusterKey,
    name: config.name || randomName(),
    logger,
    ...transport
  }
}

export function clusterBackend(options: ClusterOptions, links = new Links(linksOptionsOf(options))): NodesBackend {
  const { config, metadata, transport, shown } = options
  const { name } = links.identity
  links.onGateways = () => metadata.set(shown(links.gateways), links.learners)
  const troubles = () => links.troubles()
  const readiness = new Readiness(links.runtime, transport.ownNode?.name)
  const nodes = () =>
    links.state.flatMap(({ node, up, leads }) => {
      const http = up && links.httpOf(node)
      return http ? { http, leads: leads.length > 0 } : []
    })
  return {
    name,
    upstream: links,
    record: new NodeRecord(nodes, options.keys.shared),
    gateways: () => links.gateways,
    store: `nodes ${config.nodes}`,
    httpOf: (node) => links.httpOf(node),
    logoutStore: 'nodes',
    local: null,
    nodes: () => links.state.map((link) => ({ ...link, http: links.httpOf(link.node) })),
    leaders: () => links.leaders,
    protocol: () => links.identity.protocol.inUse,
    families: [routeFamily(() => links.mismatches), leaderlessFamily(() => links.leaders)],
    open: async () => {},
    start: async () => links.start(),
    announce: (...addresses) => links.announce(...addresses),
    withdraw: () => links.withdraw(),
    stop: async () => links.close(),
    troubles,
    servesAnyway: () => links.view.fragments > 0,
    whyNoClients: () => readiness.whyNot(links.reach),
    isDegraded: () => links.isDegraded,
    health: () => ({
      ok: troubles().length === 0,
      storeId: storeIdOf(links.view.born),
      protocol: { inUse: links.identity.protocol.inUse, newest: links.identity.protocol.newest },
      nodes: links.state,
      fragments: links.leaders,
      missingReplicas: links.missingReplicas,
      routesCorrected: links.mismatches
    })
  }
}
