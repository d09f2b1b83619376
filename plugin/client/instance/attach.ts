// Ties a client to the life of a Fastify app, and to the coordinator plugin if the options name no server.
import type { FastifyInstance } from 'fastify'
import '../../decorator/decorator.ts'
import { coordinatorOf, extendSeata } from '../../decorator/decorator.ts'
import { invalidOption } from '../common/errors.ts'
import type { ClientOptions } from '../common/options.ts'
import { type Client, type ClientParts, type Environment, openClient } from './client.ts'

declare module 'fastify' {
  interface SeataDecorator extends Client {}
}

/** Beside the coordinator plugin, `applicationId` is `app` by default. */
export type AttachOptions = Omit<ClientOptions, 'applicationId'> & { readonly applicationId?: string | undefined }

const UNNAMED =
  'set the option applicationId: all apps on this store without one count as replicas of one app, and finish the branches of each other'

/** Puts the client's functions on `app.seata`. It connects when the app gets ready, and closes with the app. */
export function attachClient(app: FastifyInstance, options: AttachOptions, environment: Environment = {}): ClientParts {
  const isLocal = options.servers === undefined && options.registry === undefined
  const isNamed = options.applicationId !== undefined
  const applicationId = options.applicationId ?? (isLocal ? 'app' : '')
  const client = openClient(
    { ...options, applicationId, logger: options.logger ?? app.log },
    // The coordinator may be registered after the client.
    { connectLocally: () => coordinatorOf(app)!.connect(), ...environment }
  )
  extendSeata(app, client.api)
  app.addHook('onReady', async () => {
    const coordinator = coordinatorOf(app)
    if (isLocal && !coordinator) throw invalidOption('servers or registry', 'given, unless the app has the coordinator')
    if (isLocal && coordinator?.hasPeers && !isNamed) client.log.warn({}, UNNAMED)
    coordinator?.beforeStop(client.close)
    client.resources.seal()
    await client.start()
  })
  app.addHook('onClose', client.close)
  return client
}
