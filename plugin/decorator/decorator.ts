// `app.seata`, which the coordinator's plugin and the client's plugin share, and how the client finds the coordinator. The two may come from different
// packages, so they meet only in global symbols and in Fastify's types.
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
  /** A connection without a socket, and therefore without TLS. Rules for clients see the address 127.0.0.1. */
  connect(): ByteStream
  /** The coordinator serves until the step has ended. */
  beforeStop(step: () => Promise<void>): void
}

const COORDINATOR = Symbol.for('fastify-seata.coordinator')

/** Adds members to `app.seata`, including getters. Those added in an encapsulated scope are visible only there. */
export function extendSeata(app: FastifyInstance, members: object): void {
  if (!Object.hasOwn(app, 'seata')) app.decorate('seata', Object.create(app.seata ?? Object.prototype))
  const repeated = Object.keys(members).find((name) => Object.hasOwn(app.seata, name))
  if (repeated) throw new Error(`app.seata.${repeated} exists already: the plugin is registered twice`)
  Object.defineProperties(app.seata, Object.getOwnPropertyDescriptors(members))
}

export function offerCoordinator(app: FastifyInstance, coordinator: LocalCoordinator): void {
  app.decorate(COORDINATOR, coordinator)
}

/** The coordinator of this scope or of one around it. */
export function coordinatorOf(app: FastifyInstance): LocalCoordinator | undefined {
  return (app as { [COORDINATOR]?: LocalCoordinator })[COORDINATOR]
}
