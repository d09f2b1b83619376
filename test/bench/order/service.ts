// One service of the order benchmark, as a process. All modes send the same SQL and make the same calls.
import { once } from 'node:events'
import { createServer } from 'node:http2'
import { createRequire } from 'node:module'
import { type AddressInfo, Socket } from 'node:net'
import { join } from 'node:path'
import Fastify from 'fastify'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type * as Client from '../../../plugin/client/index.ts'
import { type Engine, engineSagas, ourSagas, provider, type Queryable } from './sagas.ts'
import { isSaga, type Order, SAGAS, WRITES } from './shapes.ts'

export interface Settings {
  readonly name: string
  readonly mode: 'plain' | 'by-hand' | 'xa' | 'at' | 'dbos' | 'restate'
  readonly hasSagas: boolean
  /** The URLs of its own database, and then of those of the services that it calls. */
  readonly databases: readonly string[]
  /** The origins of the services that it calls. */
  readonly callees: readonly string[]
  /** The built checkout whose client it uses. */
  readonly checkout: string
  /** The addresses of the coordinator, or the URL of DBOS's own database. */
  readonly coordinator: readonly string[]
}

const CONNECTIONS = 32
const { name, mode, hasSagas, databases, callees, checkout, coordinator }: Settings = JSON.parse(process.argv[2]!)
const isMySql = databases[0]!.startsWith('mysql:')

function poolAt(url: string): pg.Pool | mysql.Pool {
  if (isMySql) return mysql.createPool({ uri: url, connectionLimit: CONNECTIONS })
  return new pg.Pool({ connectionString: url, max: CONNECTIONS, idleTimeoutMillis: 0 })
}

const app = Fastify({ pluginTimeout: 0, logger: { level: 'warn' } })
const isGlobal = mode === 'xa' || mode === 'at'
let pool = poolAt(databases[0]!)
if (isGlobal) {
  const client: typeof Client = await import(join(checkout, 'dist/plugin/client/index.js'))
  await client.migrate(pool, { mode })
  await app.register(client.default, {
    servers: [...coordinator],
    applicationId: name,
    propagateTo: [...callees],
    trust: () => true,
    ...(hasSagas && { pool, nested: 'outside' })
  })
  pool = app.seata[mode](pool)
}

const [FIRST, SECOND] = isMySql ? ['?', '?'] : ['$1', '$2']

/** The statements that begin, end and finish the part of one service. */
function frameOf({ id }: Order): { begin: string; end: string[]; finish?: string } {
  if (mode !== 'by-hand') return { begin: 'BEGIN', end: ['COMMIT'] }
  if (!isMySql) return { begin: 'BEGIN', end: [`PREPARE TRANSACTION '${id}'`], finish: `COMMIT PREPARED '${id}'` }
  return { begin: `XA START '${id}'`, end: [`XA END '${id}'`, `XA PREPARE '${id}'`], finish: `XA COMMIT '${id}'` }
}

async function read({ item }: Order): Promise<void> {
  await (pool as Queryable).query(`SELECT free FROM stock WHERE id = ${FIRST}`, [item])
}

/** It needs no rollback, because any error ends the benchmark. */
async function write(order: Order): Promise<void> {
  const { begin, end } = frameOf(order)
  const connection: Queryable & { release(): void } = await (isMySql
    ? (pool as mysql.Pool).getConnection()
    : (pool as pg.Pool).connect())
  await connection.query(begin)
  await connection.query(`UPDATE stock SET free = free - 1 WHERE id = ${FIRST}`, [order.item])
  await connection.query(`INSERT INTO orders (id, item) VALUES (${FIRST}, ${SECOND})`, [order.id, order.item])
  for (const sql of end) await connection.query(sql)
  connection.release()
}

async function call(origin: string, order: Order): Promise<void> {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(order) }
  const response = await fetch(`${origin}/shop/part`, request)
  const text = await response.text()
  if (!response.ok) throw new Error(`${origin} answered ${text}`)
}

/** By hand, the first service commits all parts itself, and records no decision. */
const finishers: Queryable[] = mode === 'by-hand' ? databases.map(poolAt) : []

type Work = (order: Order) => Promise<unknown>

const DIRECT: Engine = { step: (work) => work(), send: provider, refusal: () => new Error('refused') }

function ordersOf(engine: Engine): Record<string, Work> {
  const { step } = engine
  async function place(writers: number, order: Order): Promise<unknown> {
    if (writers === 0) return step(() => read(order))
    await step(() => write(order))
    for (const origin of callees.slice(0, writers - 1)) await step(() => call(origin, order))
    await Promise.all(finishers.slice(0, writers).map((finisher) => finisher.query(frameOf(order).finish!)))
  }
  if (hasSagas)
    return isGlobal ? ourSagas(app, pool as Queryable, FIRST) : engineSagas(engine, pool as Queryable, FIRST)
  return Object.fromEntries(Object.entries(WRITES).map(([shape, one]) => [shape, (order) => place(one.writers, order)]))
}

function route(shape: string, work: (order: Order, key: string | undefined) => Promise<unknown>): void {
  const hasKey = isSaga(shape) && SAGAS[shape].hasKey
  const transaction = { timeout: 60_000, ...(hasKey && { idempotency: { scope: () => 'buyer' } }) }
  const options = { ...(isGlobal && { config: { transaction } }), ...(shape === 'failing' && { logLevel: 'fatal' }) }
  app.post<{ Body: Order }>(`/shop/${shape}`, options as object, async ({ body, headers }) => {
    await work(body, headers['idempotency-key'] as string | undefined)
    return {}
  })
}

const peer = (folder: string | undefined, name: string) => createRequire(join(folder!, 'package.json'))(name)

async function serveWithDbos(): Promise<void> {
  const { DBOS } = peer(process.env.DBOS, '@dbos-inc/dbos-sdk')
  const step: Engine['step'] = (work) => DBOS.runStep(work, { name: 'step' })
  const mail = DBOS.registerWorkflow(() => step(provider), { name: 'mail' })
  for (const [shape, work] of Object.entries(ordersOf({ ...DIRECT, step, send: () => DBOS.startWorkflow(mail)() }))) {
    const workflow = DBOS.registerWorkflow((order: Order) => work(order), { name: shape })
    route(shape, (order, key) => (key ? DBOS.withNextWorkflowID(key, () => workflow(order)) : workflow(order)))
  }
  const system = { systemDatabaseUrl: coordinator[0], systemDatabasePoolSize: CONNECTIONS }
  DBOS.setConfig({ name, ...system, runAdminServer: false, enableOTLP: false, logLevel: 'error' })
  await DBOS.launch()
}

/** Restate takes the orders itself, and calls its own endpoint in this process. Resolves with the port of that. */
async function serveWithRestate(): Promise<number> {
  const restate = peer(process.env.RESTATE, '@restatedev/restate-sdk')
  const engineOf = (context: any): Engine => ({
    step: async (work) => context.run(work),
    send: () => context.serviceSendClient({ name: 'shop' }).mail({}),
    refusal: () => new restate.TerminalError('refused')
  })
  const handlerOf = (shape: string) => async (context: unknown, order: Order) => {
    await ordersOf(engineOf(context))[shape]!(order)
    return {}
  }
  const orders = Object.fromEntries(Object.keys(ordersOf(DIRECT)).map((shape) => [shape, handlerOf(shape)]))
  const handlers = { ...orders, mail: async (context: any) => context.run(provider) }
  const services = [restate.service({ name: 'shop', handlers })]
  const server = createServer(restate.createEndpointHandler({ services, logger() {} }))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

async function serve(): Promise<number> {
  const isFirst = callees.length > 0 || hasSagas
  if (isFirst && mode === 'restate') return serveWithRestate()
  if (isFirst && mode === 'dbos') await serveWithDbos()
  else for (const [shape, work] of Object.entries(ordersOf(DIRECT))) route(shape, work)
  route('part', write)
  await app.listen({ host: '127.0.0.1', port: 0 })
  return (app.server.address() as AddressInfo).port
}

/** A round trip ends when a database sends something, and its socket has been written to since the last time. */
function countRoundTrips(): { count: number } {
  const ports = databases.map((url) => Number(new URL(url).port))
  const [trips, written, { push }] = [{ count: 0 }, new WeakMap<Socket, number>(), Socket.prototype]
  Socket.prototype.push = function (this: Socket, ...args) {
    if (ports.includes(this.remotePort!) && written.get(this) !== this.bytesWritten) trips.count++
    written.set(this, this.bytesWritten)
    return push.apply(this, args)
  }
  return trips
}

// Counting begins with the first question, which comes after the timed rounds.
let trips: { count: number } | undefined
process.on('message', () => process.send!((trips ??= countRoundTrips()).count))
process.on('disconnect', () => process.exit())
process.send!(await serve())
