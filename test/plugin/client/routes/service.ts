// A Fastify app with the client and a branch that records its fate, and plain HTTP servers for it to call.
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'ava'
import Fastify, { type FastifyInstance } from 'fastify'
import { addClient, type SeataClientOptions } from '../../../../plugin/client/routes/plugin.ts'
import { type Runtime, systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { startApp } from '../../../support/app.ts'
import type { TestContext } from '../../../support/context.ts'
import { eventually, PATIENCE_MS } from '../../../support/eventually.ts'

export type Fate = 'committed' | 'rolled back'

export interface Service {
  readonly app: FastifyInstance
  /** Adds a branch to the current transaction. */
  work(): Promise<unknown>
  /** The XID of each branch, in the order of their phase one. */
  readonly xids: string[]
  /** Waits for phase two of a branch. */
  fate(index?: number): Promise<Fate>
  /** The log lines from level `warn` on. */
  readonly logged: { level: number; msg: string }[]
  listen(): Promise<string>
  /** Lets the newest transaction with a timeout of HOUR_MS reach it. */
  expire(): void
  /** By duration, the callback of the client's newest timer. */
  readonly timers: ReadonlyMap<number, () => void>
}

export const HOUR_MS = 3_600_000
export const TRANSACTIONAL = { config: { transaction: { timeout: HOUR_MS } } }
let services = 0

/** @param server the coordinator, `host:port` */
export async function createService(
  t: TestContext,
  server: string,
  options: Partial<SeataClientOptions> = {},
  fastify: object = {},
  add = addClient
): Promise<Service> {
  const logged: Service['logged'] = []
  const stream = { write: (line: string) => void logged.push(JSON.parse(line)) }
  const app: FastifyInstance = Fastify({
    forceCloseConnections: true,
    pluginTimeout: PATIENCE_MS,
    logger: { level: 'warn', stream },
    ...fastify
  })
  t.teardown(() => app.close())
  const deadlines: (() => void)[] = []
  const timers = new Map<number, () => void>()
  const timer: Runtime['timer'] = (ms, then) => {
    if (ms > HOUR_MS / 2) deadlines.push(then)
    timers.set(ms, then)
    return systemRuntime.timer(ms, then)
  }
  add(
    app,
    { servers: [server], applicationId: `service-${services++}`, connectTimeout: PATIENCE_MS, ...options },
    { runtime: { ...systemRuntime, timer } }
  )
  await app.after()
  const xids: string[] = []
  const fates = new Map<number, Fate>()
  const action = app.seata.tcc('work', {
    fence: false,
    prepare: async (_: { index: number }) => {},
    commit: async ({ index }) => void fates.set(index, 'committed'),
    rollback: async ({ index }) => void fates.set(index, 'rolled back')
  })
  return {
    app,
    xids,
    logged,
    timers,
    work: async () => action({ index: xids.push(app.seata.current()?.xid ?? '') - 1 }),
    async fate(index = 0) {
      await eventually(() => fates.has(index), 'phase two')
      return fates.get(index)!
    },
    expire: () => deadlines.at(-1)!(),
    listen: () => app.listen({ host: '127.0.0.1', port: 0 })
  }
}

/** The client of a service that has no routes of its own. */
export async function startSeata(t: TestContext, server: string, options: Partial<SeataClientOptions> = {}) {
  const { app } = await createService(t, server, options)
  await app.ready()
  return app.seata
}

export interface Callee {
  readonly origin: string
  readonly requests: { readonly url: string; readonly headers: IncomingHttpHeaders }[]
}

export async function startCallee(
  t: TestContext,
  answer: RequestListener = (_, response) => response.end('ok')
): Promise<Callee> {
  const requests: Callee['requests'] = []
  const server = createServer((request, response) => {
    requests.push({ url: request.url!, headers: request.headers })
    answer(request, response)
  })
  t.teardown(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { origin: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests }
}

/** The XID headers of a request. */
export function xidsIn(headers: IncomingHttpHeaders): unknown[] {
  return Object.keys(headers)
    .filter((name) => name.includes('xid'))
    .map((name) => headers[name])
}

/** A coordinator for all tests of a file. Returns a function that gives its address. */
export function sharedCoordinator(): () => string {
  const teardowns: (() => unknown)[] = []
  let address = ''
  test.before(async () => {
    address = `127.0.0.1:${(await startApp({ teardown: (then) => teardowns.push(then) })).port}`
  })
  test.after.always(() => Promise.all(teardowns.map((then) => then())).then(() => {}))
  return () => address
}
