// Tells clients, registries and other gateways where this gateway is, for as long as it takes clients.
import { registeredFamily } from '../../gateway/clients/metrics.ts'
import { isInProcess } from '../../tc-core/base/in-process.ts'
import { every, systemRuntime } from '../../tc-core/base/runtime.ts'
import { urlsOf } from '../config/options/values.ts'
import { hasAlternatives } from './deployment.ts'
import type { GatewayContext } from './gateway-context.ts'

const LOOK_MS = 100
/** Time for a client to follow discovery at another gateway, which tells it at once that this one leaves (ms). */
const FOLLOW_MS = 1_000

export interface Announcement {
  /** Starts the backend. Clients are told the address when it serves and the HTTP server listens, whichever is last. */
  start(): Promise<void>
  /** See `app.seata.withdraw`. */
  withdraw(ms?: number): Promise<void>
  /** Whether a stop would now wait for clients. */
  mustLinger(): boolean
}

export async function announcementOf(context: GatewayContext): Promise<Announcement> {
  const { config, gateway, backend, metadata, worker, server, served, routesAddress, presence, shutdown } = context
  const registries = await registriesOf(context)
  context.families.push(registeredFamily(() => registries?.health ?? []))
  worker.setClientHealth(() => ({
    connections: gateway.clients.connections,
    parked: gateway.parked,
    registries: registries?.health ?? []
  }))

  let state: 'waiting' | 'starting' | 'serving' = 'waiting'
  let stopLooking: (() => void) | undefined
  // Fastify runs the hooks of `close` and of `ready` at the same time if an app is closed while it starts.
  shutdown.add('background', () => (presence.isLeaving = true))
  const join = () => {
    // Other gateways must reach this particular worker, not the port that all workers share.
    const url = worker.control && routesAddress.urlAt(worker.control)
    if (!served.has('api')) backend.join?.({ url: '', localUrl: '' })
    else backend.join?.(url ? { url, localUrl: url } : routesAddress.urls)
  }
  let isListed = false
  const list = () => {
    const direct = served.has('api') ? routesAddress.direct : routesAddress.withoutApi
    const control = worker.control || routesAddress.control
    backend.announce(gateway.advertised, control, worker.control ? '' : direct, config.externalAddresses)
    isListed = true
  }
  const followReadiness = () => {
    // A gateway that leaves its clients to other servers must not be listed. It may hear of those servers only after it
    // has listed itself, and then withdraws.
    const isLeftToOthers = backend.leavesClientsToOthers?.() === true
    if (isLeftToOthers && isListed) {
      backend.withdraw()
      isListed = false
    } else if (!isLeftToOthers && !isListed) list()
    const takesClients = !backend.whyNoClients?.() && !isLeftToOthers
    metadata.avoid(takesClients ? null : backend.name)
    if (takesClients) registries?.announce(gateway.advertised, routesAddress.control)
    else registries?.pause()
  }
  const announce = () => {
    if (presence.isLeaving || state !== 'serving' || !routesAddress.isListening) return
    if (!backend.leavesClientsToOthers?.()) list()
    followReadiness()
    stopLooking ??= every(systemRuntime, LOOK_MS, followReadiness)
  }
  server.addHook('onListen', async () => {
    if (state !== 'waiting') join()
    announce()
  })

  const leave = async () => {
    presence.isLeaving = true
    stopLooking?.()
    backend.withdraw()
    await registries?.withdraw()
  }
  let left: Promise<void> | undefined
  let lingered: Promise<void> | undefined
  const withdraw = (ms = config.shutdownWait * 1_000) =>
    (lingered ??= (left ??= leave()).then(() => linger(context, ms)))
  shutdown.add('withdraw', () => (left ??= leave()))
  shutdown.add('linger', () => withdraw())
  return {
    withdraw,
    mustLinger: () => !lingered && hasSuccessor(context) && hasSlowClients(context),
    async start() {
      if (presence.isLeaving) return
      state = 'starting'
      join()
      await backend.start()
      state = 'serving'
      announce()
    }
  }
}

function hasSuccessor({ config, deployment, backend }: GatewayContext): boolean {
  // A gateway of Java servers does not know the other gateways, so it assumes that there are some.
  return (
    hasAlternatives(deployment) &&
    (config.upstream !== '' || backend.gateways().some(({ name }) => name !== backend.name))
  )
}

/**
 * Whether a client other than our own is connected. Java's clients look for servers only every 10 s, and their calls
 * fail if a server leaves sooner.
 */
function hasSlowClients({ gateway }: GatewayContext): boolean {
  return [...gateway.clients.sessions].some(
    ({ client, isOwnClient, stream }) => client && !isOwnClient && !isInProcess(stream)
  )
}

async function linger(context: GatewayContext, most: number): Promise<void> {
  const { config, metadata, logger } = context
  if (most <= 0 || !hasSuccessor(context) || !hasSlowClients(context)) return
  const ms = config.registry !== '' || metadata.wasAsked ? most : Math.min(most, FOLLOW_MS)
  logger.info({ ms }, 'serves until its clients have found the other servers: see the option shutdownWait')
  const until = systemRuntime.steady() + ms
  while (hasSlowClients(context) && systemRuntime.steady() < until) await systemRuntime.sleep(LOOK_MS)
}

/** Opens the service registries; null if there are none. Workers share one address, which only the first registers. */
async function registriesOf({ config, gateway, logger, worker }: GatewayContext) {
  if (config.registry === '' || worker.number > 1) return null
  const { Registries } = await import('../../gateway/discovery/registry/registries.ts')
  const registries = new Registries(urlsOf(config.registry), logger)
  if (config.resolveAdvertise) await registries.resolve(gateway.advertised, config.host)
  return registries
}
