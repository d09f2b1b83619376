// Sets up the alerts of a node or gateway: connects its watchers to `Alerts`, and adds the webhook if one is
// configured.

import type { FastifyInstance } from 'fastify'
import type { RegistrationHealth } from '../../gateway/discovery/registry/registration.ts'
import type { Gateway } from '../../gateway/gateway.ts'
import { askGateways } from '../../gateway/operations/clients.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import { backgroundClock, every, systemRuntime } from '../../tc-core/base/runtime.ts'
import { storeKindOf } from '../../tc-core/base/store-kinds.ts'
import { processOf } from '../../tc-core/cluster/metadata/transient.ts'
import type { DatabaseUses } from '../../tc-core/replica/common/database-uses.ts'
import type { Attempts } from '../../tc-core/telemetry/attempts.ts'
import type { EndedAttempts } from '../../tc-core/telemetry/ended-attempts.ts'
import type { Backend } from '../backend/backend-port.ts'
import type { Change } from '../backend/change.ts'
import type { LedFragments } from '../backend/led-overviews.ts'
import type { Config } from '../config/config.ts'
import { rollbackSharesOf } from '../config/options/rollback-shares.ts'
import { folderOf } from '../config/options/values.ts'
import { type AtGateway, type Finding, found } from '../problems/finding.ts'
import type { Facts } from '../problems/rules.ts'
import { listedServices, mergeServices } from '../problems/services.ts'
import type { Tls } from '../security/tls/tls.ts'
import { httpUsageOf } from '../system/open-files.ts'
import type { Shutdown } from '../system/shutdown.ts'
import { type AlertSource, Alerts } from './alerts.ts'
import type { CertificateContext } from './certificate.ts'
import { type Advice, FailingCallers, SAMPLE_MS } from './failing-callers.ts'
import type { GatewaySourceOptions } from './gateway-source.ts'
import { LimitWatch } from './limit-watch.ts'
import type { NodeSourceOptions } from './node-source.ts'
import type { OpenAlerts } from './open-alerts.ts'
import { processSource } from './process-source.ts'
import { Resources } from './resources.ts'
import { ASK_MS, type GatewayState, ServiceWatch, serviceFamilies } from './service-watch.ts'
import { logStuck } from './stuck-log.ts'
import { transactionGauges } from './transaction-gauges.ts'
import { ledSource, type TransactionSource, TroubledTransactions } from './transactions.ts'

interface Watcher {
  readonly findings: readonly Finding[]
}

interface AlertsContext extends CertificateContext {
  readonly config: Config
  readonly logger: Logger
  readonly led: LedFragments
  readonly shutdown: Shutdown
  readonly eventLog: { add(change: Change): void }
  readonly openAlerts: OpenAlerts
  /** Set only if this process has both a gateway and a node. The gateway then reports the problems that both share. */
  readonly atGateway?: AtGateway | undefined
}

interface NodeContext extends AlertsContext {
  readonly node: NodeSourceOptions['node'] & { readonly whyNotDurable: string | null }
  readonly attempts: EndedAttempts
  readonly databases: DatabaseUses
}

interface GatewayContext extends AlertsContext {
  readonly gateway: Pick<Gateway, 'metrics' | 'clients' | 'serverCounts'>
  readonly backend: Backend
  readonly worker: AlertsContext['worker'] & { readonly registries: readonly RegistrationHealth[] }
  readonly security: { readonly tls: Tls | null }
  readonly others: GatewaySourceOptions['others']
  /** The URL of this process's console; empty if it has none. */
  readonly consoleUrl: () => string
}

export async function nodeAlerts(scope: FastifyInstance, context: NodeContext): Promise<void> {
  const { name, node, databases, config, atGateway } = context
  const { NodeSource } = await import('./node-source.ts')
  // A node whose key is refused has read the store.
  const starting = () =>
    node.linkTrouble !== null || node.health.members.some((member) => member.name === name) ? null : node.health.trouble
  const store = { starting, since: performance.now() }
  const certificate = atGateway ? null : await watchCertificates(context)
  const resources = watchResources(context, () => node.health.stores)
  const watchers = [
    watchDurability(processOf(name), () => node.whyNotDurable),
    watchCallers(context, context.attempts),
    watchCallers(context, context.attempts.byName),
    ...(atGateway ? [] : watchFiles(scope, name, resources))
  ]
  const source = new NodeSource({
    node,
    transactions: watchTransactions(context, name),
    store,
    databases,
    resources,
    facts: () => ({
      ...certificate?.(),
      ...(atGateway && { loads: [] }),
      findings: watchers.flatMap(({ findings }) => findings)
    }),
    atGateway,
    sends: config.alertUrl !== ''
  })
  await startAlerts(context, source, () => '')
}

export async function gatewayAlerts(scope: FastifyInstance, context: GatewayContext): Promise<void> {
  const { name, backend, others, consoleUrl } = context
  const { local, nodes } = backend
  const resources = watchResources(context, () => local?.health.stores ?? [])
  const unsharedFolder = context.config.needsSharedStore ? folderOf(context.config.kv) : null
  const certificate = await watchCertificates(context)
  const watchers = [...(await watchAtGateway(context)), ...watchFiles(scope, name, resources)]
  const findings = () => watchers.flatMap((watcher) => watcher.findings)
  if (context.atGateway) context.atGateway.findings = findings
  const facts = () => ({
    findings: findings(),
    ...certificate(),
    unsharedFolder,
    loads: [{ name, ...resources.load }],
    upstreams: {
      gateway: name,
      troubles: backend.upstreamTroubles?.() ?? [],
      migrates: Boolean(local) || nodes().length > 0
    },
    withoutUpstream: backend.withoutUpstream?.() ?? [],
    registries: { gateway: name, all: context.worker.registries }
  })
  if (!local) {
    const { GatewaySource } = await import('./gateway-source.ts')
    return startAlerts(
      context,
      new GatewaySource({ name, nodes, others, facts, troubles: backend.troubles }),
      consoleUrl
    )
  }
  const starting = () => (local.health.fragments.length === 0 ? (backend.troubles()[0] ?? null) : null)
  const store = { starting, since: performance.now() }
  const watched = { store, resources, databases: local.databases, transactions: watchTransactions(context, 'local') }
  await startAlerts(context, processSource(local, watched, facts), consoleUrl)
}

async function watchAtGateway(context: GatewayContext): Promise<Watcher[]> {
  const { name, config, gateway, backend, security } = context
  const { local } = backend
  const takeUnexplained = (attempts: Attempts) => () => {
    const requests = attempts.take()
    // A missing store, leader or upstream has an alert of its own.
    return backend.troubles().length > 0 ? new Map() : requests
  }
  const setting = gateway.clients.usage.limit < config.maxClients ? 'ulimit -n' : 'maxClients'
  return [
    new LimitWatch({ name, setting, what: 'client connections', usage: () => gateway.clients.usage }),
    watchCallers(context, { take: takeUnexplained(gateway.metrics.attempts) }),
    watchCallers(context, { take: takeUnexplained(gateway.metrics.overLimits) }),
    security.tls && watchCallers(context, security.tls.attempts, { refusals: 'tls' }),
    local && watchDurability('this process', () => backend.whyNotDurable?.()),
    local && watchCallers(context, local.attempts),
    local && watchCallers(context, local.attempts.byName),
    gateway.serverCounts && watchCallers(context, gateway.serverCounts.attempts, { 'lock-conflicts': 'java-rows' }),
    gateway.serverCounts && watchCallers(context, gateway.serverCounts.attempts.byName),
    watchServices(context),
    ...(await watchJavaServers(context))
  ].filter((watcher) => !!watcher)
}

/** Imports the watcher on demand, so that a process without TLS and with an embedded store does not load its code. */
async function watchCertificates(context: AlertsContext): Promise<() => Facts> {
  const { config, worker, security } = context
  const hasServers = config.stores || storeKindOf(worker.kv ?? config.kv ?? '')?.place === 'servers'
  return security.tls || hasServers ? (await import('./certificate.ts')).watchCertificate(context) : () => ({})
}

function watchFiles({ server }: FastifyInstance, name: string, { files }: Resources): Watcher[] {
  return [
    new LimitWatch({ name, setting: 'ulimit -n', what: 'open files', usage: () => files }),
    new LimitWatch({ name, setting: 'ulimit -n', what: 'HTTP connections', usage: () => httpUsageOf(server) })
  ]
}

async function watchJavaServers(context: GatewayContext): Promise<Watcher[]> {
  const { backend, worker } = context
  const lists = backend.javaTransactions
  // Only the first worker asks the Java servers, on behalf of all.
  if (!lists || worker.number > 1) return []
  const { javaSource, unreadConsoles } = await import('./java-source.ts')
  const consoles = {
    get findings() {
      // Servers that are down have an alert of their own.
      return backend.upstreamTroubles?.().length ? [] : unreadConsoles(lists)
    }
  }
  return [watchTransactions(context, 'java', javaSource(lists)), consoles]
}

function watchServices({ name, gateway, others, openAlerts, families, shutdown }: GatewayContext): Watcher {
  const { clients } = gateway
  const reported = () => mergeServices(clients.reports.reported)
  openAlerts.services = () => listedServices(clients.reports.all(clients.sessions))
  families.push(...serviceFamilies(reported))
  const watch = new ServiceWatch(
    () => ({ name, services: reported(), alerts: openAlerts.list() }),
    async () => (await askGateways<GatewayState>(others(), '/api/v1/status')).lists.flat()
  )
  shutdown.add(
    'background',
    every(backgroundClock, ASK_MS, () => watch.look())
  )
  return watch
}

function watchDurability(process: string, whyNot: () => string | null | undefined): Watcher {
  return {
    get findings() {
      const reason = whyNot()
      return reason ? [found('store-not-durable', process, { reason })] : []
    }
  }
}

function watchCallers(
  context: NodeContext | GatewayContext,
  attempts: Pick<Attempts, 'take'>,
  advice?: Advice
): FailingCallers {
  const rollbackShares = rollbackSharesOf(context.config.alertRollbacks)
  const callers = new FailingCallers({ advice, rollbackShares, countedAt: placeOf(context) })
  context.shutdown.add(
    'background',
    every(systemRuntime, SAMPLE_MS, () => callers.add(attempts.take()))
  )
  return callers
}

/**
 * Where the counts were made, for a finding. Empty for a single process, whose counts are complete. A gateway in front
 * of only Java servers has no name of its own.
 */
function placeOf(context: NodeContext | GatewayContext): string {
  if (!('backend' in context) || context.backend.httpOf) return processOf(context.name)
  return context.backend.local ? '' : 'one gateway'
}

function watchResources(
  { config, shutdown, openAlerts }: AlertsContext,
  stores: () => readonly { readonly url: string }[]
): Resources {
  // Only the option names the folder of a managed etcd.
  const resources = new Resources(() => [config.kv, ...stores().map(({ url }) => url)])
  openAlerts.load = () => resources.load
  shutdown.add('background', resources.stop)
  return resources
}

function watchTransactions(
  { led, logger, shutdown, families, eventLog }: AlertsContext,
  node: string,
  source: TransactionSource = ledSource(led)
): TroubledTransactions {
  const transactions = new TroubledTransactions(source, (change) => eventLog.add(change))
  families.push(...transactionGauges(node, transactions, Date.now))
  shutdown.add(
    'background',
    logStuck(() => transactions.overviews, logger)
  )
  shutdown.add('background', () => transactions.close())
  return transactions
}

async function startAlerts(context: AlertsContext, source: AlertSource, consoleUrl: () => string): Promise<void> {
  const { name, config, logger } = context
  const { cluster, alertUrl: url, alertFormat: format, alertSecret: secret } = config
  const webhook = url === '' ? null : new (await import('./webhook.ts')).Webhook({ url, format, secret, logger })
  const alerts = new Alerts({
    name,
    cluster,
    source,
    console: () => config.consoleUrl || consoleUrl(),
    webhook,
    logger,
    note: (change) => context.eventLog.add(change)
  })
  context.openAlerts.list = () => alerts.open
  context.families.push(...alerts.families)
  context.shutdown.add('background', () => alerts.close())
}
