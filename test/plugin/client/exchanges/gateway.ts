// The two gateways that the judge compares. Only one of them has the client.
import { subscribe } from 'node:diagnostics_channel'
import { Agent as HttpAgent } from 'node:http'
import type { ClientHttp2Stream } from 'node:http2'
import proxy, { type FastifyHttpProxyOptions } from '@fastify/http-proxy'
import from from '@fastify/reply-from'
import Fastify, { type FastifyInstance } from 'fastify'
import { Agent, interceptors, RetryAgent } from 'undici'
import type { RouteTransaction } from '../../../../plugin/client/index.ts'
import type { TestContext } from '../../../support/context.ts'
import { PATIENCE_MS } from '../../../support/eventually.ts'
import type { AddClient } from '../released.ts'
import { createService, HOUR_MS } from '../routes/service.ts'
import { type Setup, usesHttpProxy, WRITES } from './exchange.ts'
import type { Ledger } from './ledger.ts'

export interface Gateway {
  readonly port: number
  /** Lets the newest transaction time out. */
  expire(): void
}

const RETRIES = { maxRetries: 2, minTimeout: 1, maxTimeout: 1, retryAfter: false }

// reply-from does not listen for errors of its HTTP/2 session, so a reset would crash even the plain proxy.
subscribe('http2.client.stream.created', (message) => {
  const { session } = (message as { stream: ClientHttp2Stream }).stream
  if (session && !session.listeners('error').includes(ignore)) session.on('error', ignore)
})

function ignore(): void {}

export async function startPlain(t: TestContext, setup: Setup, ledger: Ledger): Promise<Gateway> {
  const app = Fastify({ forceCloseConnections: true, pluginTimeout: PATIENCE_MS, ...serverOf(setup) })
  t.teardown(() => app.close())
  await app.register(proxy, proxyOptionsOf(t, app, setup, ledger))
  return { port: await listen(app), expire: () => {} }
}

export async function startTransactional(
  t: TestContext,
  setup: Setup,
  ledger: Ledger,
  server: string,
  add?: AddClient
): Promise<Gateway> {
  const origin = ledger.originFor(setup)
  const client = {
    propagateTo: setup.isListed ? [origin] : [],
    ...(!setup.hasCoordinator && { failFast: false, connectTimeout: 1 })
  }
  const { app, expire } = await createService(t, server, client, serverOf(setup), add)
  const transaction: RouteTransaction = {
    timeout: HOUR_MS,
    ...(setup.hasMethods && { methods: WRITES }),
    ...(setup.hasCommitIf && { commitIf: ({ body }) => body.length === 0 || JSON.parse(body.toString()).code === 0 })
  }
  if (usesHttpProxy(setup))
    await app.register(
      proxy,
      app.seata.proxied(proxyOptionsOf(t, app, setup, ledger), { commitIf: 'status', ...transaction })
    )
  else {
    const hasBase = setup.way === 'from' || setup.transport === 'http2'
    await app.register(from, { ...(hasBase && { base: origin }), ...transportOf(t, app, setup) })
    app.addContentTypeParser('application/json', (_request, body, done) => done(null, body))
    app.all('/*', { config: { transaction } }, ({ url }, reply) =>
      reply.from(setup.way === 'from' ? url : origin + url)
    )
  }
  return { port: await listen(app), expire }
}

const serverOf = ({ servesHttp2 }: Setup): object => ({ http2: servesHttp2 })

async function listen(app: FastifyInstance): Promise<number> {
  // Fastify would copy the HTTP/1.1 headers in an error of undici to an HTTP/2 response, and crash even the plain proxy.
  app.addHook('onError', (_request, _reply, error, done) => {
    Reflect.deleteProperty(error, 'headers')
    done()
  })
  return Number(new URL(await app.listen({ host: '127.0.0.1', port: 0 })).port)
}

function proxyOptionsOf(t: TestContext, app: FastifyInstance, setup: Setup, ledger: Ledger): FastifyHttpProxyOptions {
  return {
    upstream: ledger.originFor(setup),
    ...transportOf(t, app, setup),
    ...(setup.servesWebSockets && { websocket: true, wsUpstream: ledger.originFor({ transport: 'http' }) }),
    ...(setup.way === 'handler' && { handler: async (_request, reply, path, options) => reply.from(path, options) })
  } as FastifyHttpProxyOptions
}

function transportOf(t: TestContext, app: FastifyInstance, { transport }: Setup): object {
  if (transport === 'undici') return { destroyAgent: true }
  if (transport === 'http2') return { http2: { requestTimeout: HOUR_MS, sessionTimeout: HOUR_MS } }
  if (transport === 'http') {
    const agent = new HttpAgent({ keepAlive: true })
    t.teardown(() => agent.destroy())
    return { http: { agents: { 'http:': agent }, requestOptions: { timeout: HOUR_MS } } }
  }
  const agent = new Agent()
  t.teardown(() => agent.destroy())
  if (transport === 'retryAgent') return { undici: new RetryAgent(agent, RETRIES) }
  const inner = transport === 'composed' && app.hasDecorator('seata') ? agent.compose(app.seata.interceptor) : agent
  return { undici: inner.compose(interceptors.retry(RETRIES)) }
}
