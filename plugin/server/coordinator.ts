// Runs a coordinator, or a gateway of a cluster, in a Fastify app. It opens its ports before the store: if another process has a port, that process
// keeps its store.
import type { AddressInfo } from 'node:net'
import type { FastifyBaseLogger, FastifyInstance, RegisterOptions } from 'fastify'
import { DiscoveryGroups, transactionGroupsOf } from '../../gateway/discovery/groups.ts'
import { Metadata } from '../../gateway/discovery/metadata.ts'
import type { Registries } from '../../gateway/discovery/registry/registries.ts'
import { Gateway, type GatewayOptions } from '../../gateway/gateway.ts'
import { connectPeersWith } from '../../gateway/http/peer-fetch.ts'
import { parseAddress } from '../../tc-core/base/address.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { memory } from '../../tc-core/telemetry/memory.ts'
import { gatewayAlerts } from '../alerts/open.ts'
import type { LedFragments } from '../backend/led-overviews.ts'
import type { Config } from '../config/config.ts'
import { type RouteGroup, routeGroupsOf } from '../config/options/routes.ts'
import { urlsOf } from '../config/options/values.ts'
import { RoutesAddress } from '../http/http-address.ts'
import { httpOnSeataPort } from '../http/seata-port-http.ts'
import { withTimeout } from '../system/in-time.ts'
import { limitClients } from '../system/open-files.ts'
import { CLOSE_TIMEOUT_MS, DRAIN_TIMEOUT_MS } from '../system/shutdown.ts'
import { VERSION } from '../system/version.ts'
import { joinTracing } from '../telemetry/telemetry.ts'
import { backendOf } from './backend.ts'
import type { Seata } from './decorator.ts'
import { type Context, openContext, registerFeatures, warnIfOpen } from './features.ts'
import type { Security } from './security.ts'
import { WorkerContext } from './worker-context.ts'

export interface MountOptions extends RegisterOptions {
  readonly log?: FastifyBaseLogger
  /** The app is that of a command, and has no routes of its own. */
  readonly isCommand?: boolean
}

export interface Coordinator {
  /** For the HTTP server of a command. That of an app has its own encryption. */
  readonly tls: Security['tls']
  /** Opens the store; rejects with SEATA_STORE_OPEN_FAILED. */
  open(): Promise<void>
  /** Resolves when the coordinator serves, or is found to be unable to: see `app.seata.health()`. The time depends on the length of the log. */
  start(): Promise<void>
}

/** How long a stopping gateway of a cluster still serves its clients (ms). Clients that use discovery leave it meanwhile. */
const LINGER_MS = 1_000

/** Loads the features that serve these groups of routes. */
async function featuresOf(groups: ReadonlySet<RouteGroup>, { loginRoutes }: Security) {
  // Seata's clients log in before they ask for discovery.
  const needsLogin = groups.has('api') || groups.has('discovery')
  return [
    groups.has('health') && (await import('../telemetry/health.ts')).healthRoutes,
    groups.has('metrics') && (await import('../telemetry/metrics.ts')).metricsRoutes,
    groups.has('discovery') && (await import('../discovery/routes.ts')).discoveryRoutes,
    groups.has('api') && (await import('../admin/gateway-api.ts')).gatewayApi,
    groups.has('console') && (await import('../ui/routes.ts')).uiRoutes,
    needsLogin && (loginRoutes ?? (await import('../admin/seata-console/routes.ts')).loginOfNobody),
    gatewayAlerts
  ].filter((feature) => feature !== false)
}

/**
 * Listens for Seata clients, whose requests are parked until there is a leader, and adds the routes and `app.seata` to the app. Rejects if a port
 * is in use.
 */
export async function mount(
  app: FastifyInstance,
  config: Config,
  options: MountOptions = {},
  worker = new WorkerContext()
): Promise<Coordinator> {
  const { log: logger = app.log, isCommand = false, ...registerOptions } = options
  const common = await openContext(config, logger, worker)
  const { security, audit, shutdown, families } = common
  const { tls } = security
  if (worker.localCluster) connectPeersWith(worker.localCluster.privateTls.connect)
  // Before the log is read: it may contain more than fits.
  memory.watch(logger)
  const metadata = new Metadata()
  const tracing = joinTracing(config, process.env)
  const backend = await backendOf({ config, logger, metadata, tracing, audit, tls, worker })
  const registries = await registriesOf(common)

  const served = routeGroupsOf(config.routes)
  const own = served.size > 0 && config.routesAddress !== '' ? await ownServerOf(config.routesAddress, logger) : null
  const server = own?.app ?? app
  const features = await featuresOf(served, security)
  const http = served.size > 0 ? httpOnSeataPort(server) : null
  const gateway = gatewayOf(common, { upstream: backend.upstream, tracing, http: http?.accept })
  const listening = await gateway.listen()
  const routes = new RoutesAddress(server, options.prefix ?? '', gateway.advertised)
  const urlOf = (group: RouteGroup) => (served.has(group) ? routes.urls : { url: '', localUrl: '' })

  worker.setAdmission(security.admission)
  worker.setClientHealth(() => ({
    connections: gateway.connections,
    parked: gateway.parked,
    registries: registries?.health ?? []
  }))
  const health = () => ({ ...backend.health(), ...worker.clients })
  let address: AddressInfo | null = null
  app.addHook('onReady', async () => {
    address = listening
  })
  app.decorate('seata', {
    get address() {
      return address
    },
    get routesUrl() {
      return served.size > 0 ? routes.urls.localUrl : ''
    },
    get store() {
      return backend.store
    },
    health
  } satisfies Seata)

  families.push(...gateway.families, ...backend.families)
  shutdown.add('withdraw', () => backend.withdraw())
  shutdown.add('drain', () => Promise.all([gateway.stop(DRAIN_TIMEOUT_MS), http?.close()]))
  if (own) shutdown.add('drain', () => own.app.close())
  shutdown.add('store', () =>
    withTimeout(DRAIN_TIMEOUT_MS + CLOSE_TIMEOUT_MS, 'closing the store', backend.stop(DRAIN_TIMEOUT_MS), logger)
  )
  app.addHook('preClose', () => shutdown.run('drain'))
  app.addHook('onClose', () => shutdown.run())

  const { name } = backend
  const context = {
    ...common,
    name,
    gateway,
    backend,
    metadata,
    seataPort: listening.port,
    groups: new DiscoveryGroups({
      served: config.discoveryGroups.split(',').filter(Boolean),
      logger,
      clock: systemRuntime,
      transactionGroups: () => transactionGroupsOf(gateway.sessions)
    }),
    health: {
      troubles: () => [...backend.troubles(), ...worker.troubles],
      detail: () => ({ version: VERSION, ...health(), ...security.health() })
    },
    led: {
      fragments: () => backend.local?.health.fragments ?? [],
      request: (request) => backend.upstream.request(request)
    } satisfies LedFragments,
    others: () =>
      backend
        .gateways()
        .flatMap((other) =>
          other.name === name ? [] : { name: other.name, url: routes.urlAt(other.control), key: config.clusterKey }
        ),
    consoleUrl: () => urlOf('console').url && `${routes.urls.url}/ui/`
  }
  registerFeatures(server, context, features, registerOptions)
  // The workers of a command have one address, so one of them speaks for all.
  if (served.has('api') && worker.number <= 1) warnIfOpen(context, own?.host ?? (isCommand ? config.host : null))
  await own?.listen(tls).catch(async (error: unknown) => {
    await shutdown.run()
    throw error
  })

  let state: 'waiting' | 'starting' | 'serving' = 'waiting'
  /** Other gateways ask one worker, and not any. */
  const join = () =>
    backend.join?.(
      worker.control ? { url: `http://${worker.control}`, localUrl: `http://${worker.control}` } : urlOf('api')
    )
  /** Clients are told the address when the backend serves and the HTTP server listens, whichever comes last. */
  const announce = () => {
    if (state !== 'serving' || !server.server.listening) return
    backend.announce(gateway.advertised, worker.control || routes.control)
    registries?.announce(gateway.advertised, routes.control)
  }
  if (!own)
    app.addHook('onListen', async () => {
      if (state !== 'waiting') join()
      announce()
    })
  return {
    tls,
    open: () => backend.open(),
    start: async () => {
      state = 'starting'
      join()
      await backend.start()
      state = 'serving'
      announce()
    }
  }
}

/** Null if there are none. Several workers have one address, which the first one registers. */
async function registriesOf({ config, logger, worker, families, shutdown }: Context): Promise<Registries | null> {
  if (config.registry === '' || worker.number > 1) return null
  const { Registries } = await import('../../gateway/discovery/registry/registries.ts')
  const registries = new Registries(urlsOf(config.registry), logger)
  families.push(...registries.families)
  shutdown.add('withdraw', () => registries.withdraw())
  return registries
}

/** A second Fastify instance, so that nothing of the app applies to the routes, and none of them is on its port. */
async function ownServerOf(address: string, logger: FastifyBaseLogger) {
  const { createServer, listen } = await import('./http.ts')
  const { host, port } = parseAddress(address)!
  const app = createServer({ loggerInstance: logger })
  return { app, host, listen: (tls: Security['tls']) => listen(app, host, port, tls) }
}

function gatewayOf(
  { config, logger, security, worker }: Context,
  more: Pick<GatewayOptions, 'upstream' | 'tracing' | 'http'>
): Gateway {
  const isOnlyGateway = (config.nodes === '' && config.kv !== '') || worker.localCluster !== null
  return new Gateway({
    ...more,
    host: config.host,
    port: config.port,
    nearRows: config.beginAffinity === 'rows',
    limits: { ...config, maxClients: limitClients(config.maxClients, logger) },
    drain: isOnlyGateway ? 0 : LINGER_MS,
    ...(worker.localCluster && { mayLeave: () => worker.mayLeave() }),
    admission: security.admission,
    ...(security.tls && { runtime: security.tls.clients }),
    logger,
    undoLogSaveDays: config.undoLogSaveDays,
    undoLogDeletePeriod: config.undoLogDeletePeriod,
    ...(config.advertise !== '' && { advertise: config.advertise })
  })
}
