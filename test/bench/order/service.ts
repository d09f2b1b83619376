// One service of the order benchmark, as a process. All modes send the same SQL and make the same calls.
import { createRequire } from 'node:module'
import { type AddressInfo, Socket } from 'node:net'
import { join } from 'node:path'
import Fastify from 'fastify'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type * as Client from '../../../plugin/client/index.ts'
import { type Order, SHAPES } from './shapes.ts'

export interface Settings {
  readonly name: string
  readonly mode: 'plain' | 'by-hand' | 'xa' | 'at' | 'dbos'
  /** The URLs of its own database, and then of those of the services that it calls. */
  readonly databases: readonly string[]
  /** The origins of the services that it calls. */
  readonly callees: readonly string[]
  /** The built checkout whose client it uses. */
  readonly checkout: string
  /** The addresses of the coordinator, or the URL of DBOS's own database. */
  readonly coordinator: readonly string[]
}

interface Queryable {
  query(sql: string, values?: unknown[]): Promise<unknown>
}

const CONNECTIONS = 32
const { name, mode, databases, callees, checkout, coordinator }: Settings = JSON.parse(process.argv[2]!)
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
    trust: () => true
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
  const response = await fetch(`${origin}/part`, request)
  const text = await response.text()
  if (!response.ok) throw new Error(`${origin} answered ${text}`)
}

/** By hand, the first service commits all parts itself, and records no decision. */
const finishers: Queryable[] = mode === 'by-hand' ? databases.map(poolAt) : []

const hasWorkflows = mode === 'dbos' && callees.length > 0
const DBOS = hasWorkflows && createRequire(join(process.env.DBOS!, 'package.json'))('@dbos-inc/dbos-sdk').DBOS
const step = (work: () => Promise<void>): Promise<void> => (DBOS ? DBOS.runStep(work, { name: 'step' }) : work())

async function place(writers: number, order: Order): Promise<void> {
  if (writers === 0) return step(() => read(order))
  await step(() => write(order))
  for (const origin of callees.slice(0, writers - 1)) await step(() => call(origin, order))
  await Promise.all(finishers.slice(0, writers).map((finisher) => finisher.query(frameOf(order).finish!)))
}

function route(path: string, work: (order: Order) => Promise<void>): void {
  app.post<{ Body: Order }>(
    path,
    isGlobal ? { config: { transaction: { timeout: 60_000 } } } : {},
    async ({ body }) => {
      await work(body)
      return {}
    }
  )
}

const run: typeof place = DBOS ? DBOS.registerWorkflow(place, { name: 'order' }) : place
for (const [shape, { writers }] of Object.entries(SHAPES)) route(`/${shape}`, (order) => run(writers, order))
route('/part', write)
if (DBOS) {
  const system = { systemDatabaseUrl: coordinator[0], systemDatabasePoolSize: CONNECTIONS }
  DBOS.setConfig({ name, ...system, runAdminServer: false, enableOTLP: false, logLevel: 'error' })
  await DBOS.launch()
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
await app.listen({ host: '127.0.0.1', port: 0 })
process.send!((app.server.address() as AddressInfo).port)
