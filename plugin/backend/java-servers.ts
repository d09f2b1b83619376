// Puts Java servers behind the gateway, beside our own nodes if there are any.

import { type JavaUrl, parseJavaUrl } from '../../gateway/java/java-url.ts'
import { Upstreams } from '../../gateway/migration/upstreams.ts'
import { javaTransactionsOf, operationsWithJava } from '../../gateway/operations/with-java.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { urlsOf } from '../config/options/values.ts'
import type { Backend, BackendOptions, ClusterHealth, JavaHealth, NodesBackend } from './backend-port.ts'
import { GroupMoves } from './group-moves.ts'

/** What `/health/detail` says of our own nodes if there are none. */
const NO_NODES: ClusterHealth = {
  ok: true,
  storeId: '',
  nodes: [],
  fragments: [],
  missingReplicas: [],
  routesCorrected: 0
}

/** @param own the backend for our own nodes; null if there are only Java servers */
export function withJavaServers(own: NodesBackend | null, { config, logger, metadata, keys }: BackendOptions): Backend {
  const key = keys.shared
  const upstreams = new Upstreams({
    nodes: own?.upstream ?? null,
    ownPrefixes: () => own?.gateways().map(({ transaction }) => transaction) ?? [],
    record: own?.record ?? null,
    urls: urlsOf(config.upstream).map((url) => parseJavaUrl(url) as JavaUrl),
    loadControl: config.loadControl,
    logger,
    runtime: systemRuntime
  })
  const java = upstreams.java
  const javaTransactions = javaTransactionsOf(upstreams, systemRuntime)
  const gateways = () => own?.gateways() ?? []
  const registries = urlsOf(config.registry)
  const moves =
    own &&
    new GroupMoves({ upstreams, nodes: own.upstream, record: own.record, key, name: own.name, registries, gateways })
  const health = (): JavaHealth[] =>
    upstreams.javaInUse.map(({ name, serves, url, servers }) => ({
      upstream: name,
      serves,
      groups: url.groups,
      servers
    }))
  const upstreamTroubles = () => [...upstreams.javaInUse.flatMap((servers) => servers.troubles), ...upstreams.troubles]
  const troubles = () => [...(own?.troubles() ?? []), ...upstreamTroubles()]
  return {
    name: own?.name ?? 'local',
    upstream: upstreams,
    gateways,
    get store() {
      return [own?.store ?? [], ...java.map(({ name }) => name)].flat().join(', ')
    },
    httpOf: own?.httpOf ?? null,
    families: [...(own?.families ?? []), ...upstreams.loadControl.families('java')],
    operations: (options) => operationsWithJava(upstreams, javaTransactions, options),
    javaTransactions,
    logoutStore: own?.logoutStore ?? null,
    local: own?.local ?? null,
    servesAnyway: () => (own ? (own.servesAnyway?.() ?? own.troubles().length === 0) : true),
    // The groups of Java servers need no nodes.
    whyNoClients: () => (upstreams.javaInUse.length > 0 ? null : (own?.whyNoClients?.() ?? null)),
    whyNotDurable: own?.whyNotDurable,
    leavesClientsToOthers: own?.leavesClientsToOthers,
    createGateway: own?.createGateway,
    seataServer: own?.seataServer,
    atGateway: own?.atGateway,
    nodes: () => own?.nodes() ?? [],
    leaders: () => own?.leaders() ?? [],
    protocol: () => own?.protocol() ?? null,
    movedGroups: () => (upstreams.assignments.state ? new Map(upstreams.assignments.state.places) : null),
    routes: moves ? (scope, recorders) => moves.routes(scope, recorders) : undefined,
    join: (http) => moves?.join(http),
    open: async () => own?.open(),
    start: async () => own?.start(),
    announce: (transaction, control, direct, external) => {
      if (own) own.announce(transaction, control, direct, external)
      else metadata.set([{ name: 'local', transaction, control, ...(external && { external }) }])
    },
    withdraw: () => own?.withdraw(),
    stop: async (ms) => {
      upstreams.close()
      await moves?.leave()
      await own?.stop(ms)
    },
    troubles,
    upstreamTroubles,
    withoutUpstream() {
      const recorded = upstreams.assignments.gateways
      // A gateway that starts during an outage cannot add itself to the record.
      if (!recorded || own?.troubles().length || upstreams.javaInUse.length === 0) return []
      const known = [own?.name, ...recorded.map(({ name }) => name)]
      return gateways().flatMap(({ name }) => (known.includes(name) ? [] : name))
    },
    isDegraded: () => own?.isDegraded?.() === true && troubles().length === own.troubles().length,
    health: () => ({ ...(own?.health() ?? NO_NODES), ok: troubles().length === 0, upstreams: health() })
  }
}
