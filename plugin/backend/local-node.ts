// The backend for a single process, whose node runs beside the gateway.
import type { Audit } from '../../tc-core/base/audit.ts'
import { storeFamilies } from '../../tc-core/cluster/stores/store-metrics.ts'
import type { GatewayAddress } from '../../tc-core/link/contract.ts'
import { DeferredNode } from '../../tc-core/node/deferred-node.ts'
import { fragmentSettingsOf } from '../../tc-core/node/settings.ts'
import { LEFT_TO_OTHER } from '../../tc-core/node/vacancy.ts'
import { NodeMetrics } from '../../tc-core/replica/common/metrics.ts'
import type { Tracing } from '../../tc-core/telemetry/tracing.ts'
import type { BackendOptions, NodesBackend } from './backend-port.ts'

export interface LocalOptions extends BackendOptions {
  readonly tracing: Tracing
  readonly audit: Audit
}

const DEPOSED = 'another process has taken over this store. For both to serve, start them with the option peers'

export function localBackend({ config, logger, metadata, tracing, audit }: LocalOptions): NodesBackend {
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
    history: {
      days: config.historyDays,
      bytes: config.historyBytes,
      ordinaryPerSecond: config.historyRate,
      isChosen: config.sources?.historyBytes !== undefined
    },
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
    logoutStore: node.notes,
    local: {
      get health() {
        return node.health
      },
      attempts: metrics.attempts,
      databases: metrics.databases
    },
    nodes: () => [],
    leaders: () =>
      node.health.fragments.map(({ fragment, role }) => ({ fragment, leader: role === 'leader' ? 'local' : null })),
    protocol: () => null,
    families: [
      ...metrics.families('local', () => node.health.fragments),
      ...storeFamilies('local', () => node.health.stores)
    ],
    open: () => node.open(),
    start: () => node.start(),
    announce: (transaction, control, _direct, external) => {
      gateways[0] = { name: 'local', transaction, control, ...(external && { external }) }
      metadata.set(gateways)
    },
    withdraw: () => {},
    stop: (ms) => node.stop(ms),
    troubles: () => node.troubles,
    whyNoClients: () => (node.isDeposed ? DEPOSED : node.waitsBesideOther ? LEFT_TO_OTHER : null),
    whyNotDurable: () => node.whyNotDurable,
    health: () => node.health
  }
}
