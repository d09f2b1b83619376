// `npm run bench -- sizes`: the outbox working off a backlog, the replay of a key, and an HTTP participant, each at a
// small size and at ten times the usual one. A cost for each item that grows with the size is a fault.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import Fastify from 'fastify'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { request } from 'undici'
import { Outbox } from '../../../plugin/client/branches/outbox.ts'
import { databaseOf } from '../../../plugin/client/databases/databases.ts'
import client, { migrate } from '../../../plugin/client/index.ts'
import type { SqlServer } from '../../support/sql-server.ts'
import { familyCpuMs } from '../proc.ts'
import { formatted } from '../report.ts'
import { DATA, makeDir, ours, type Server } from '../servers.ts'
import { tablePart } from '../table-part.ts'
import { type Product, startDatabase } from './databases.ts'
import { sum } from './load.ts'
import { CALLERS } from './shop.ts'

const BACKLOGS = [1_000, 20_000]
const RESPONSE_BYTES = [100, 100_000]
const BRANCHES = [1, 30]

/** Resolves with the number of items that it has done. */
type Work = () => Promise<number>

/** The CPU time is that of this process, which is also the service, and of `pids`. */
async function cellsOf(work: Work, pids: readonly number[]): Promise<string[]> {
  const cpu = () => sum(pids.map(familyCpuMs)) + sum(Object.values(process.cpuUsage())) / 1000
  const [cpuBefore, start] = [cpu(), performance.now()]
  const items = await work()
  return [formatted((1000 * items) / (performance.now() - start), 0), formatted((cpu() - cpuBefore) / items, 2)]
}

function forSeconds(seconds: number, once: (caller: number) => Promise<number>): Work {
  return async () => {
    const end = performance.now() + 1000 * seconds
    let items = 0
    async function call(_: unknown, caller: number): Promise<void> {
      while (performance.now() < end) await once(caller).then((done) => (items += done))
    }
    await Promise.all(Array.from({ length: CALLERS }, call))
    return items
  }
}

async function post(url: string, body: object = {}, headers: object = {}): Promise<string> {
  const options = { headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) }
  const response = await request(url, { method: 'POST', ...options })
  const text = await response.body.text()
  if (response.statusCode >= 300) throw new Error(`${url} answered ${text}`)
  return text
}

async function openService(server: SqlServer, { host, port }: Server) {
  const url = await server.createDatabase()
  const pool = server.dialect === 'postgres' ? new pg.Pool({ connectionString: url }) : mysql.createPool(url)
  await migrate(pool, { mode: 'tcc' })
  const app = Fastify().addHook('onClose', () => pool.end())
  await app.register(client, { servers: [`${host}:${port}`], applicationId: 'shop', pool })
  return { app, pool }
}

async function backlog(server: SqlServer, coordinator: Server, size: number): Promise<string[]> {
  const { app, pool } = await openService(server, coordinator)
  const outbox = new Outbox(databaseOf(pool), 'shop', 'mail')
  for (let stored = 0; stored < size; stored += 100)
    await Promise.all(Array.from({ length: 100 }, (_, i) => outbox.add(`message-${stored + i}`, { order: i })))
  const [sent, all] = [new Set<string>(), Promise.withResolvers<number>()]
  const mail = app.seata.afterCommit('mail', { run: (_, { key }) => sent.add(key).size === size && all.resolve(size) })
  await app.ready()
  const cells = await cellsOf(() => mail.retry().then(() => all.promise), [server.pid])
  await app.close()
  return cells
}

async function replay(server: SqlServer, coordinator: Server, bytes: number, seconds: number): Promise<string[]> {
  const { app } = await openService(server, coordinator)
  let runs = 0
  app.post('/', { config: { transaction: { idempotency: { scope: () => 'buyer' } } } }, async () => {
    if (++runs > CALLERS) throw new Error('a request was not replayed')
    return 'x'.repeat(bytes)
  })
  const origin = await app.listen({ host: '127.0.0.1', port: 0 })
  const work = forSeconds(seconds, (caller) => post(origin, {}, { 'idempotency-key': `key-${caller}` }).then(() => 1))
  await work()
  const cells = await cellsOf(work, [server.pid])
  await app.close()
  return cells
}

async function participant({ healthPorts, pids }: Server, branches: number, seconds: number): Promise<string[]> {
  const root = `http://127.0.0.1:${healthPorts[0]}/transactions`
  const work = forSeconds(seconds, async () => {
    const url = `${root}/${encodeURIComponent(JSON.parse(await post(root, { name: 'order' })).xid)}`
    for (let i = 0; i < branches; i++) await post(`${url}/branches`, { participant: 'shipping', data: i })
    const state = await post(`${url}/commit`)
    if (!JSON.parse(state).settled) throw new Error(`a commit was answered with ${state}`)
    return branches
  })
  await work()
  return cellsOf(work, pids)
}

async function startCoordinator(): Promise<Server> {
  const callbacks = createServer((request, response) => request.resume().on('end', () => response.end())).unref()
  await once(callbacks.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(callbacks.address() as AddressInfo).port}/`
  const secrets = [`whsec_${crypto.getRandomValues(Buffer.alloc(32)).toString('base64')}`]
  const file = join(makeDir(DATA, 'participants'), 'participants.yml')
  writeFileSync(file, JSON.stringify({ shipping: { url, secrets } }), { mode: 0o600 })
  return ours(DATA, { options: ['--participants', file] }).start()
}

export async function measureSizes(args: string[]): Promise<void> {
  const { seconds, save } = tablePart('sizes', args, 3)
  const coordinator = await startCoordinator()
  const rows: string[][] = []
  const add = (item: string, size: number, unit: string, cells: string[]) =>
    rows.push([item, `${formatted(size, 0)} ${unit}`, ...cells])
  for (const product of ['PostgreSQL', ...(process.env.MYSQLD ? ['MySQL'] : [])] as Product[]) {
    const server = await startDatabase(product, {})
    await backlog(server, coordinator, BACKLOGS[0]!)
    for (const size of BACKLOGS)
      add(`a message of a backlog, on ${product}`, size, 'messages', await backlog(server, coordinator, size))
    for (const bytes of RESPONSE_BYTES)
      add(`a replayed response, on ${product}`, bytes, 'bytes', await replay(server, coordinator, bytes, seconds))
    await server.stop()
  }
  for (const count of BRANCHES)
    add('a branch of an HTTP participant', count, 'in a transaction', await participant(coordinator, count, seconds))
  await coordinator.stop()
  const what = `A backlog is worked off once, by one process. The other rows have ${CALLERS} callers for ${seconds} s.`
  const head = ['item', 'size', 'items per second', 'CPU time of all processes for each, ms']
  save({ title: 'Small and large inputs', what, head, rows }, [])
}
