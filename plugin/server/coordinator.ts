// Runs a coordinator, or a gateway of a cluster, in a Fastify app. It opens its port before the store: if another process has the port, that process
// keeps its store.

import type { AddressInfo } from 'node:net'
import type { FastifyBaseLogger, FastifyInstance, RegisterOptions } from 'fastify'
import { DiscoveryGroups, transactionGroupsOf } from '../../gateway/discovery/groups.ts'
import { Metadata } from '../../gateway/discovery/metadata.ts'
import { Registries } from '../../gateway/discovery/registry/registries.ts'
import { Gateway } from '../../gateway/gateway.ts'
import { connectPeersWith } from '../../gateway/http/peer-fetch.ts'
import { type RefusalLog, refusalLog } from '../../gateway/http/refusal-log.ts'
import { clientsOf } from '../../gateway/operations/clients.ts'
import { ClusterOperations } from '../../gateway/operations/cluster-operations.ts'
import { parseAddress } from '../../tc-core/base/address.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import type { Upstream } from '../../tc-core/link/contract.ts'
import type { NodeHealth } from '../../tc-core/node/single-node.ts'
import { memory } from '../../tc-core/telemetry/memory.ts'
import type { Tracing } from '../../tc-core/telemetry/tracing.ts'
import { apiRoutes } from '../admin/api/api-routes.ts'
import { openapiRoute } from '../admin/api/openapi.ts'
import { Streams } from '../admin/api/streams.ts'
import { changeMembersOf } from '../admin/cluster/change-members.ts'
import { nodeRoutes } from '../admin/cluster/node-proxy.ts'
import { Recent } from '../admin/events/recent.ts'
import { recentRoutes } from '../admin/events/routes.ts'
import { seataConsoleRoutes } from '../admin/seata-console/routes.ts'
import { alertsOfCoordinator } from '../alerts/open.ts'
import { logStuck } from '../alerts/stuck-log.ts'
import { type Backend, type ClusterHealth, type JavaHealth, ownFragments } from '../backend/backend-port.ts'
import type { LedFragments } from '../backend/led-overviews.ts'
import type { Config } from '../config/config.ts'
import { urlsOf } from '../config/options/values.ts'
import { metadataRoutes } from '../discovery/routes.ts'
import { httpAddressOf, httpSchemeOf, routesPathOf } from '../http/http-address.ts'
import { useOwnFormats } from '../http/own-formats.ts'
import { httpOnSeataPort, type SeataPortHttp } from '../http/seata-port-http.ts'
import { yieldToApp } from '../http/yielding-routes.ts'
import { audited } from '../security/audit/audited-operations.ts'
import { withTimeout } from '../system/in-time.ts'
import { limitClients } from '../system/open-files.ts'
import { VERSION } from '../system/version.ts'
import { healthRoutes } from '../telemetry/health.ts'
import { metricsRoutes } from '../telemetry/metrics.ts'
import { joinTracing } from '../telemetry/telemetry.ts'
import { uiRoutes } from '../ui/routes.ts'
import { backendOf } from './backend.ts'
import { openSecurity, type Security, type Tls } from './security.ts'
import type { Place } from './worker-context.ts'
import type { ClientsHealth } from './worker-messages.ts'
import { pagesOf } from './worker-metrics.ts'

interface Clients extends ClientsHealth {
  /** The Java servers of the option `upstream`. */
  readonly upstreams?: readonly JavaHealth[]
}

/** The health of a coordinator in one process. */
export interface CoordinatorHealth extends NodeHealth, Clients {}
/** The health of a gateway. */
export interface GatewayHealth extends ClusterHealth, Clients {}
export type SeataHealth = CoordinatorHealth | GatewayHealth

/** `app.seata` */
export interface Seata {
  /** The address for Seata clients; null until the app is ready. */
  readonly address: AddressInfo | null
  /** URL of the store; for a gateway, the configured nodes. */
  readonly store: string
  health(): SeataHealth
}

declare module 'fastify' {
  interface FastifyInstance {
    seata: Seata
  }
}

export interface Coordinator {
  /** For the HTTP server of a command. That of an app has its own encryption. */
  readonly tls: Tls | null
  /** Opens the store; rejects with SEATA_STORE_OPEN_FAILED. */
  open(): Promise<void>
  /** Resolves when the coordinator serves, or is found to be unable to: see `app.seata.health()`. The time depends on the length of the log. */
  start(): Promise<void>
}

/** How long a stopping gateway of a cluster still serves its clients (ms). Clients that use discovery leave it meanwhile. */
const DRAIN_MS = 1_000
/** How long a stop waits for requests in flight (ms). */
const STOP_MS = 5_000
/** How long a stop waits for the store to close (ms). */
const CLOSE_MS = 1_000

/**
 * Listens for Seata clients, whose requests are parked until there is a leader, and adds the routes and `app.seata` to the app. Rejects if the port
 * is in use.
 * @param place if this process is one of several workers
 */
export async function mount(
  app: FastifyInstance,
  config: Config,
  { prefix = '', log = app.log, ...logging }: RegisterOptions & { log?: FastifyBaseLogger } = {},
  place?: Place
): Promise<Coordinator> {
  const metadata = new Metadata()
  const served = config.discoveryGroups.split(',').filter(Boolean)
  const groups = new DiscoveryGroups({
    ...{ served, logger: log, clock: systemRuntime },
    transactionGroups: () => transactionGroupsOf(gateway.sessions)
  })
  const tracing = joinTracing(config, process.env)
  const security = openSecurity(config, log, place)
  if (place?.privateTls) connectPeersWith(place.privateTls.connect)
  // Before the log is read: it may contain more than fits.
  memory.watch(log)
  const backend = backendOf(config, log, metadata, tracing, security, place)
  const http = httpOnSeataPort(app)
  const gateway = gatewayOf(config, backend.upstream, log, tracing, http, security, place)
  // Several workers have one address.
  const registries = new Registries(place && place.number > 1 ? [] : urlsOf(config.registry), log)
  const ownClients = () => ({
    connections: gateway.connections,
    parked: gateway.parked,
    registries: registries.health
  })
  place?.hasClients(ownClients)
  place?.hasAdmission(security.admission)
  const health = () => ({ ...backend.health(), ...(place?.clients ?? ownClients()) })
  let address: AddressInfo | null = null
  app.decorate('seata', {
    get address() {
      return address
    },
    get store() {
      return backend.store
    },
    health
  })
  const urlAt = (address: string) => `${httpSchemeOf(app)}://${address}${routesPathOf(app, prefix)}`
  const logRefusal = refusalLog(log)
  const { clients, others, ...plain } = operationsOf(gateway, backend, config.clusterKey, urlAt, logRefusal)
  const listening = await gateway.listen()
  const recent = new Recent({
    families: gateway.families,
    backend,
    others,
    clock: systemRuntime,
    key: config.clusterKey,
    logRefusal
  })
  const operations = audited(recent.events.noting(plain.operations), security.audit)
  const streams = new Streams(operations, systemRuntime)
  const led: LedFragments = {
    fragments: () => ownFragments(backend.health()),
    request: (request) => backend.upstream.request(request)
  }
  const stopStuckLog = logStuck({ ...led, logger: log })
  const alerts = await alertsOfCoordinator({
    ...{ config, backend, led, others, logger: log },
    console: () => consoleOf(app, gateway, prefix)
  })
  app.register(
    async (scope) => {
      useOwnFormats(scope)
      security.guard(scope)
      yieldToApp(app, scope)
      openapiRoute(scope)
      healthRoutes(scope, {
        troubles: () => [...backend.troubles(), ...(place?.troubles ?? [])],
        detail: () => ({ version: VERSION, ...health(), ...security.health() })
      })
      const families = [...gateway.families, ...registries.families, ...backend.families]
      metricsRoutes(scope, [...families, ...memory.families, ...alerts.families], place && pagesOf(place, config, log))
      metadataRoutes(scope, metadata, groups, listening.port)
      if (backend.httpOf) nodeRoutes(scope, backend.httpOf, config.clusterKey)
      backend.routes?.(scope, (change, by) => recent.events.note(change, by), security.audit)
      const { clusterKey: key, acceptedClusterKey: acceptedKey, traceUrl } = config
      apiRoutes(scope, { operations, ownClients: clients, cluster: backend, streams, key })
      const { hasLogins: hasLogin } = security
      const changeMembers = changeMembersOf(backend, key)
      seataConsoleRoutes(scope, operations, { key, acceptedKey, hasLogin, changeMembers, audit: security.audit })
      recentRoutes(scope, recent)
      uiRoutes(scope, { traceUrl })
    },
    { prefix, ...logging }
  )
  app.addHook('onReady', async () => {
    address = listening
  })
  app.addHook('preClose', async () => {
    stopStuckLog()
    alerts.close()
    recent.close()
    await registries.withdraw()
    backend.withdraw()
    metadata.close()
    streams.close()
    await Promise.all([gateway.stop(STOP_MS), http?.close()])
  })
  app.addHook('onClose', async () => {
    await withTimeout(STOP_MS + CLOSE_MS, 'closing the store', backend.stop(STOP_MS), log)
    await security.close()
  })
  return { tls: security.tls, ...coordinatorOf(app, backend, gateway, registries, prefix, place) }
}

/** Empty if the app does not listen. */
function consoleOf(app: FastifyInstance, gateway: Gateway, prefix: string): string {
  const { url } = httpAddressOf(app, parseAddress(gateway.advertised)!.host, prefix)
  return url && `${url}/ui/`
}

/** @param urlAt the URL of our routes at an address */
function operationsOf(
  gateway: Gateway,
  backend: Backend,
  key: string,
  urlAt: (address: string) => string,
  logRefusal: RefusalLog
) {
  const clients = () => clientsOf(gateway.sessions, backend.name, systemRuntime)
  const others = () =>
    backend.gateways().flatMap(({ name, control }) => (name === backend.name ? [] : { name, url: urlAt(control), key }))
  const options = { upstream: backend.upstream, runtime: systemRuntime, ownClients: clients, others, logRefusal }
  return { clients, others, operations: backend.operations?.(options) ?? new ClusterOperations(options) }
}

function gatewayOf(
  config: Config,
  upstream: Upstream,
  logger: Logger,
  tracing: Tracing,
  http: SeataPortHttp | null,
  { tls, admission }: Security,
  place?: Place
): Gateway {
  return new Gateway({
    host: config.host,
    port: config.port,
    nearRows: config.beginAffinity === 'rows',
    limits: { ...config, maxClients: limitClients(config.maxClients, logger) },
    // Other gateways go on, unless the only node is in this process.
    drain: (config.nodes === '' && config.kv !== '') || place?.isWhole ? 0 : DRAIN_MS,
    ...(place?.isWhole && { mayLeave: () => place.mayLeave() }),
    upstream,
    http: http?.accept,
    admission,
    ...(tls && { runtime: tls.clients }),
    logger,
    tracing,
    undoLogSaveDays: config.undoLogSaveDays,
    undoLogDeletePeriod: config.undoLogDeletePeriod,
    ...(config.advertise !== '' && { advertise: config.advertise })
  })
}

/** Clients are told the address when the backend serves and the app's HTTP server listens, whichever comes last. */
function coordinatorOf(
  app: FastifyInstance,
  backend: Backend,
  gateway: Gateway,
  registries: Registries,
  prefix: string,
  place?: Place
): Omit<Coordinator, 'tls'> {
  let isStarted = false
  let isServing = false
  const announce = () => {
    if (!isServing || !app.server.listening) return
    const control = controlOf(app, gateway.advertised)
    backend.announce(gateway.advertised, place?.control ?? control)
    registries.announce(gateway.advertised, control)
  }
  const httpAddress = () => {
    if (!place) return httpAddressOf(app, parseAddress(gateway.advertised)!.host, prefix)
    // What others ask is for this worker, and not for any.
    const url = `http://${place.control}`
    return { url, localUrl: url }
  }
  app.addHook('onListen', async () => {
    if (isStarted) backend.join?.(httpAddress())
    announce()
  })
  return {
    open: () => backend.open(),
    start: async () => {
      isStarted = true
      backend.join?.(httpAddress())
      await backend.start()
      isServing = true
      announce()
    }
  }
}

/** The address of the app's HTTP server: its own port, on the host that is advertised to clients. */
function controlOf(app: FastifyInstance, advertised: string): string {
  const address = app.server.address()
  const host = advertised.slice(0, advertised.lastIndexOf(':'))
  return `${host}:${typeof address === 'object' && address ? address.port : 0}`
}
