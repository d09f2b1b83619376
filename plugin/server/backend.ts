// What the gateway sends requests to: a node in this process, or links to the nodes of a cluster.

import { randomBytes } from 'node:crypto'
import { hostname } from 'node:os'
import { routeFamily } from '../../gateway/clients/metrics.ts'
import type { Metadata } from '../../gateway/discovery/metadata.ts'
import { NodeRecord } from '../../gateway/migration/node-record.ts'
import { Links } from '../../gateway/nodes/links.ts'
import type { Audit } from '../../tc-core/base/audit.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import type { GatewayAddress } from '../../tc-core/link/contract.ts'
import { storeIdOf } from '../../tc-core/link/store-id.ts'
import { DeferredNode } from '../../tc-core/node/deferred-node.ts'
import { fragmentSettingsOf } from '../../tc-core/node/settings.ts'
import { NodeMetrics } from '../../tc-core/replica/common/metrics.ts'
import type { Tracing } from '../../tc-core/telemetry/tracing.ts'
import type { Backend, NodesBackend } from '../backend/backend-port.ts'
import { withJavaServers } from '../backend/java-servers.ts'
import type { Config } from '../config/config.ts'
import type { Security, Tls } from './security.ts'
import type { Place } from './worker-context.ts'

export function backendOf(
  config: Config,
  logger: Logger,
  metadata: Metadata,
  tracing: Tracing,
  { tls, audit }: Pick<Security, 'tls' | 'audit'>,
  place?: Place
): Backend {
  const own =
    config.nodes !== ''
      ? cluster(config, logger, metadata, tls, place)
      : config.kv !== ''
        ? oneProcess(config, logger, metadata, tracing, audit)
        : null
  if (own && config.upstream === '') return own
  return withJavaServers(own, { upstream: config.upstream, key: config.clusterKey, logger, metadata })
}

function oneProcess(config: Config, logger: Logger, metadata: Metadata, tracing: Tracing, audit: Audit): NodesBackend {
  const gateways: GatewayAddress[] = []
  const metrics = new NodeMetrics()
  const node = new DeferredNode({
    kv: config.kv,
    storeId: config.storeId,
    cluster: config.cluster,
    name: 'local',
    fragments: config.fragments,
    lockParts: config.lockParts,
    ...fragmentSettingsOf(config),
    history: { days: config.historyDays, bytes: config.historyBytes },
    logger,
    audit,
    metrics,
    tracing
  })
  return {
    name: 'local',
    upstream: node,
    record: node.groups,
    gateways: () => gateways,
    get store() {
      return node.store
    },
    httpOf: null,
    storeAnswers: metrics.storeAnswers,
    families: metrics.families('local', () => node.health.fragments),
    open: () => node.open(),
    start: () => node.start(),
    announce: (transaction, control) => {
      gateways[0] = { name: 'local', transaction, control }
      metadata.set(gateways)
    },
    withdraw: () => {},
    stop: (ms) => node.stop(ms),
    troubles: () => node.troubles,
    health: () => node.health
  }
}

function cluster(
  config: Config,
  logger: Logger,
  metadata: Metadata,
  tls: Tls | null,
  place: Place | undefined
): NodesBackend {
  // In containers, all processes may have the same pid, and on one network the same host name.
  const name = config.name || `${hostname()}:${randomBytes(3).toString('hex')}`
  const links = new Links({
    nodes: config.nodes.split(','),
    cluster: config.cluster,
    storeId: config.storeId,
    key: place?.linkKey || config.clusterKey,
    acceptedKey: config.acceptedClusterKey,
    name,
    logger,
    ...(place?.together ?? (tls && { runtime: tls.links }))
  })
  links.onGateways = () => metadata.set(place?.shown(links.gateways) ?? links.gateways, links.learners)
  const troubles = () => links.troubles()
  const nodes = () =>
    links.state.flatMap(({ node, up, leads }) => {
      const http = up && links.httpOf(node)
      return http ? { http, leads: leads.length > 0 } : []
    })
  return {
    name,
    upstream: links,
    record: new NodeRecord(nodes, config.clusterKey),
    gateways: () => links.gateways,
    store: `nodes ${config.nodes}`,
    httpOf: (node) => links.httpOf(node),
    families: [routeFamily(() => links.mismatches)],
    open: async () => {},
    start: async () => links.start(),
    announce: (transaction, control) => links.announce(transaction, control),
    withdraw: () => links.withdraw(),
    stop: async () => links.close(),
    troubles,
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
