// `app.seata`, which the coordinator's plugin and the client's plugin share, and how the client finds the coordinator.
// The two may come from different packages, so they meet only in global symbols and in Fastify's types.
import type { FastifyInstance } from 'fastify'
import type { ByteStream } from '../../tc-core/base/runtime.ts'

declare module 'fastify' {
  /** Each plugin adds its members. */
  interface SeataDecorator {}

  interface FastifyInstance {
    seata: SeataDecorator
  }
}

/** What a coordinator offers to a client in its app. */
export interface LocalCoordinator {
  /** Opens a connection without a socket, and therefore without TLS. Rules for clients see the address 127.0.0.1. */
  connect(): ByteStream
  /** Other apps on the same store share this coordinator. */
  readonly hasPeers?: boolean
  /**
   * Adds a step that runs when the app has answered its last request. The coordinator keeps serving until the step has
   * ended.
   */
  beforeStop(step: () => Promise<void>): void
}

const COORDINATOR = Symbol.for('fastify-seata.coordinator')

/** Adds members to `app.seata`, including getters. Members added in an encapsulated scope are visible only there. */
export function extendSeata(app: FastifyInstance, members: object): void {
  const isShared = Object.hasOwn(app, 'seata') && !Object.keys(members).some((name) => Object.hasOwn(app.seata, name))
  // For a plugin that is registered twice, this throws Fastify's own error.
  if (!isShared) app.decorate('seata', Object.create(app.seata ?? Object.prototype))
  Object.defineProperties(app.seata, Object.getOwnPropertyDescriptors(members))
}

export function offerCoordinator(app: FastifyInstance, coordinator: LocalCoordinator): void {
  app.decorate(COORDINATOR, coordinator)
}

/** The coordinator of this scope or of one around it. */
export function coordinatorOf(app: FastifyInstance): LocalCoordinator | undefined {
  return (app as { [COORDINATOR]?: LocalCoordinator })[COORDINATOR]
}
