// The client as a Fastify plugin: `app.seata`, `request.transaction`, and transactional routes.
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { extendSeata } from '../../decorator/decorator.ts'
import { invalidOption } from '../common/errors.ts'
import { type AttachOptions, attachClient } from '../instance/attach.ts'
import type { Environment } from '../instance/client.ts'
import type { Transaction } from '../transactions/transaction.ts'
import { checkForProxy } from './commit-if.ts'
import type { Trust } from './incoming.ts'
import { addTransactionalRoutes, optionsOf, type RouteTransaction } from './routes.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    /**
     * Runs the handler in a global transaction. With `false`, the route runs alone, even if its caller is in one. See
     * docs/guides/node/routes.md.
     */
    transaction?: RouteTransaction | boolean | undefined
  }

  interface FastifyRequest {
    /**
     * The request's transaction, available in the handler and in later hooks. Undefined if the route has no
     * transaction.
     */
    readonly transaction: Transaction
  }

  interface SeataDecorator {
    /**
     * Returns the options of @fastify/http-proxy with which its routes are transactional. The proxy then decides by
     * `commitIf`, so use this only for a backend that begins no transactions itself.
     */
    proxied<Proxy extends object>(proxy: Proxy, transaction: ProxyTransaction): Proxy
  }
}

/** A proxy must be told what a success is, because many backends report a failure with the status 200. */
export type ProxyTransaction = RouteTransaction & { readonly commitIf: NonNullable<RouteTransaction['commitIf']> }

export type SeataClientOptions = AttachOptions & {
  /** Whether a request may join the transaction that its headers name. Default: none may. */
  readonly trust?: Trust | undefined
}

export function addClient(app: FastifyInstance, options: SeataClientOptions, environment?: Environment): void {
  const { trust, ...clientOptions } = options
  if (trust !== undefined && typeof trust !== 'function') throw invalidOption('trust', 'a function')
  const client = attachClient(app, clientOptions, environment)
  extendSeata(app, {
    proxied: (proxy: { config?: object }, transaction: ProxyTransaction) => ({
      ...proxy,
      config: { ...proxy.config, transaction: checkForProxy(optionsOf(transaction ?? {})) }
    })
  })
  addTransactionalRoutes(app, { ...client, trust })
}

export const seataClient = fp(async (app, options: SeataClientOptions) => addClient(app, options), {
  name: 'fastify-seata-client',
  fastify: '5.x'
})
