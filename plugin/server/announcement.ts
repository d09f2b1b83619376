// Tells clients, registries and other gateways where this gateway is, and withdraws that at a stop.
import { registeredFamily } from '../../gateway/clients/metrics.ts'
import { urlsOf } from '../config/options/values.ts'
import type { GatewayContext } from './gateway-context.ts'

/** Returns the function that starts the backend. Clients are told the address when it serves and the HTTP server listens, whichever comes last. */
export async function announceOnStart(context: GatewayContext): Promise<() => Promise<void>> {
  const { gateway, backend, worker, server, served, routesAddress, shutdown } = context
  const registries = await registriesOf(context)
  context.families.push(registeredFamily(() => registries?.health ?? []))
  worker.setClientHealth(() => ({
    connections: gateway.connections,
    parked: gateway.parked,
    registries: registries?.health ?? []
  }))
  shutdown.add('withdraw', () => registries?.withdraw())
  shutdown.add('withdraw', () => backend.withdraw())

  let state: 'waiting' | 'starting' | 'serving' = 'waiting'
  // Fastify runs the hooks of `close` and of `ready` at the same time if an app is closed while it starts.
  let isStopping = false
  shutdown.add('background', () => (isStopping = true))
  const join = () => {
    // Other gateways ask this worker, and not any.
    const url = worker.control && `http://${worker.control}`
    if (!served.has('api')) backend.join?.({ url: '', localUrl: '' })
    else backend.join?.(url ? { url, localUrl: url } : routesAddress.urls)
  }
  const announce = () => {
    if (isStopping || state !== 'serving' || !server.server.listening) return
    backend.announce(
      gateway.advertised,
      worker.control || routesAddress.control,
      worker.control ? '' : routesAddress.direct
    )
    registries?.announce(gateway.advertised, routesAddress.control)
  }
  server.addHook('onListen', async () => {
    if (state !== 'waiting') join()
    announce()
  })
  return async () => {
    if (isStopping) return
    state = 'starting'
    join()
    await backend.start()
    state = 'serving'
    announce()
  }
}

/** Null if there are none. Several workers have one address, which the first one registers. */
async function registriesOf({ config, logger, worker }: GatewayContext) {
  if (config.registry === '' || worker.number > 1) return null
  const { Registries } = await import('../../gateway/discovery/registry/registries.ts')
  return new Registries(urlsOf(config.registry), logger)
}
