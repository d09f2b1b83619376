// Decides at which point of `app.close()` the coordinator stops. If the app has a client, its requests in flight still
// need both the client and the coordinator.
import type { FastifyInstance } from 'fastify'
import type { LocalCoordinator } from '../decorator/decorator.ts'
import type { Shutdown } from '../system/shutdown.ts'

/** A method that Fastify gets from its plugin loader. Unlike `addHook`, it also works after the start. */
interface Closing {
  onClose(hook: () => Promise<void>): unknown
}

/** Returns the function with which a client adds its own stop. */
export function stopWithApp(
  app: FastifyInstance,
  shutdown: Shutdown,
  takesLong: () => boolean
): LocalCoordinator['beforeStop'] {
  const clients: (() => Promise<void>)[] = []
  const closing = app as unknown as Closing
  app.addHook('preClose', async () => {
    // Fastify limits this hook to its `pluginTimeout`, so only a quick stop can be done here.
    if (clients.length === 0 && !takesLong()) return shutdown.run('drain')
    // Node.js would keep the connections of requests in flight for 72 s after their answers, and the process would be
    // killed before its handover.
    app.server.keepAliveTimeout = 1
    // The newest hook runs first: right after the server has closed, and before the app's own hooks end its pools.
    closing.onClose(async () => {
      await Promise.all(clients.map((close) => close()))
      await shutdown.run('drain')
    })
    // This ends our own streams and long polls, for which the server would wait.
    await shutdown.run('withdraw')
  })
  app.addHook('onClose', () => shutdown.run())
  return (close) => void clients.push(close)
}
