// Registers the features of a process. Each is a Fastify plugin, which takes what it needs from one context and adds
// its own steps to the shutdown.
import type { FastifyBaseLogger, FastifyInstance, RegisterOptions, RouteOptions } from 'fastify'
import { LOOPBACK_HOST } from '../../tc-core/base/address.ts'
import type { Audit } from '../../tc-core/base/audit.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import { logClockJumps } from '../../tc-core/base/runtime.ts'
import { memory } from '../../tc-core/telemetry/memory.ts'
import type { Family } from '../../tc-core/telemetry/metrics.ts'
import { OpenAlerts } from '../alerts/open-alerts.ts'
import type { Config } from '../config/config.ts'
import { useOwnFormats } from '../http/own-formats.ts'
import { yieldToApp } from '../http/yielding-routes.ts'
import { Shutdown } from '../system/shutdown.ts'
import type { OtherWorkers } from '../telemetry/metrics.ts'
import { watchSdk } from '../telemetry/watch-sdk.ts'
import { openSecurity, type Security } from './security.ts'
import type { WorkerContext } from './worker-context.ts'

/** What gateways and nodes have in common. */
export interface Context {
  readonly config: Config
  readonly logger: FastifyBaseLogger
  readonly worker: WorkerContext
  /** The Fastify instance is ours, and not a user's app. */
  readonly isCommand: boolean
  readonly security: Security
  readonly audit: Audit
  readonly shutdown: Shutdown
  /** The metric families, to which features add their own. */
  readonly families: Family[]
  readonly otherWorkers: OtherWorkers | undefined
  readonly openAlerts: OpenAlerts
  /** All routes that the features have added. */
  readonly routes: RouteOptions[]
}

export type Feature<Needs> = (scope: FastifyInstance, context: Needs) => Promise<void>

export async function openContext(
  config: Config,
  logger: FastifyBaseLogger,
  worker: WorkerContext,
  isCommand: boolean
): Promise<Context> {
  logClockJumps(logger)
  const shutdown = new Shutdown(logger)
  const security = await openSecurity(config, logger, worker, shutdown)
  shutdown.add('background', watchSdk(logger))
  const otherWorkers =
    worker.number > 0 ? (await import('./worker-metrics.ts')).otherWorkersOf(worker, config, logger) : undefined
  return {
    config,
    logger,
    worker,
    isCommand,
    security,
    audit: security.audit,
    shutdown,
    families: [...memory.families],
    otherWorkers,
    openAlerts: new OpenAlerts(),
    routes: []
  }
}

/** All features share one encapsulated scope, which has the access guard and is isolated from the app's settings. */
export function registerFeatures<C extends Context>(
  app: FastifyInstance,
  context: C,
  features: readonly Feature<C>[],
  options: RegisterOptions = {}
): void {
  app.register(async (scope) => {
    useOwnFormats(scope)
    context.security.guard(scope)
    yieldToApp(scope, context.logger)
    scope.addHook('onRoute', (route) => {
      // The client's plugin in the same app would otherwise refuse a service that sends its XID with every request.
      route.config = Object.assign({}, route.config, { transaction: false })
      context.routes.push(route)
    })
    for (const feature of features) scope.register<Context>(feature as Feature<Context>, context)
  }, options)
}

/**
 * Warns if the routes for operators can be reached without a login, unless `host` is a loopback address. The first
 * worker warns for all, and an access file without users has a warning of its own.
 * @param host the host of our own HTTP server; null if the routes are in an app, which a proxy may publish whatever it
 * listens on
 */
export function warnIfOpen(
  { config, logger, worker }: Pick<Context, 'config' | 'worker'> & { readonly logger: Logger },
  host: string | null
): void {
  if (worker.number > 1 || config.access !== '' || (host !== null && LOOPBACK_HOST.test(host))) return
  const may = config.clusterKey === '' ? 'see and change' : 'see'
  const advice = host === null ? '`access`, `routes` or `routesAddress`' : '`access`'
  logger.warn(
    {},
    `the routes for operators have no login, so everybody who reaches them can ${may} all transactions: set ${advice}`
  )
}
