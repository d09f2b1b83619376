// The program of the chain's three services. Each request says how they take part, and where the fault is.

import { request as httpRequest } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import Fastify, { type FastifyReply, type FastifyRequest } from 'fastify'
import pg from 'pg'
import seataClient, { migrate } from '../../../plugin/client/index.ts'
import { eventually } from '../../support/eventually.ts'
import { type Fault, type Order, SERVICES, type Seen, type Service, type Setup, SHORT_TIMEOUT_MS } from './order.ts'

const MIN_DELAY_MS = 300
const { server, coordinator, database, origins } = JSON.parse(process.argv[2]!) as Setup
const seen = new Map<number, Seen>()
let resume = () => {}

async function post(url: string, value: object, transport = 'fetch'): Promise<number> {
  const options = { method: 'POST', headers: { 'content-type': 'application/json' } }
  const body = JSON.stringify(value)
  if (transport === 'fetch') return fetch(url, { ...options, body }).then((one) => one.text().then(() => one.status))
  return new Promise((resolve) => httpRequest(url, options, (one) => resolve(one.resume().statusCode!)).end(body))
}

async function callOthers(service: Service, order: Order): Promise<number> {
  const call = (callee: Service) =>
    post(`${origins[callee]}/${order.modes[callee] === 'http' ? 'http' : ''}`, order, order.transport).finally(() =>
      seen.get(order.id)!.answered.push(callee)
    )
  if (service === 'payment' && order.calls === 'chain') return call('ledger')
  if (service !== 'orders') return 200
  if (order.calls === 'at once') return Math.max(...(await Promise.all([call('payment'), call('ledger')])))
  const status = await call('payment')
  return status === 200 && order.calls === 'in turn' ? call('ledger') : status
}

const plain = new pg.Pool({ connectionString: database })
await plain.query('CREATE TABLE entry (id serial PRIMARY KEY, amount int CHECK (amount > 0))')
await migrate(plain, { mode: 'at' })

async function start(service: Service): Promise<void> {
  const app = Fastify({ pluginTimeout: 0 })
  const propagateTo = Object.values(origins)
  await app.register(seataClient, { servers: [server], applicationId: service, trust: () => true, propagateTo })

  async function reach(place: Fault['place'], { id, fault, calls, pause }: Order): Promise<void> {
    if (service === 'ledger' && place === pause) {
      seen.get(id)!.isPaused = true
      await new Promise<void>((resolve) => (resume = resolve))
    }
    if (fault?.service !== service || fault.place !== place) return
    if (fault.kind === 'constraint') await plain.query('INSERT INTO entry (amount) VALUES (0)')
    const statusCode = fault.kind === 'decline' ? 402 : 500
    if (fault.kind !== 'delay') throw Object.assign(new Error('card 4111'), { code: 'CARD_DECLINED', statusCode })
    const order = seen.get(id)!
    // Also on a busy machine, the delay must outlast the call beside it, and all work before it.
    if (calls === 'at once' && service !== 'orders') await eventually(() => order.answered.length > 0)
    order.delayMs = Math.max(MIN_DELAY_MS, 4 * (performance.now() - order.since))
    await sleep(order.delayMs)
  }

  const pool = () => new pg.Pool({ connectionString: database })
  const insertIn = (db: pg.Pool) => () => db.query('INSERT INTO entry (amount) VALUES (1)')
  const nothing = (_: Order) => {}
  const commit = (order: unknown) => reach('phase two', order as Order)
  const writes = {
    xa: insertIn(app.seata.xa(pool(), { resourceId: `${service}-xa` })),
    at: insertIn(app.seata.at(pool())),
    tcc: app.seata.tcc('reserve', { fence: false, prepare: nothing, commit, rollback() {} }),
    step: app.seata.step('book', { fence: false, run: nothing, compensate() {} }),
    http: (data: Order) =>
      post(`${coordinator}/transactions/${seen.get(data.id)!.xid}/branches`, { participant: service, data })
  }

  async function handle(request: FastifyRequest, reply: FastifyReply): Promise<unknown> {
    const order = request.body as Order
    if (service === 'orders')
      seen.set(order.id, {
        xid: request.transaction.xid,
        headers: {},
        answered: [],
        since: performance.now(),
        delayMs: 0
      })
    seen.get(order.id)!.headers[service] = request.raw.headersDistinct
    await reach('before', order)
    await writes[order.modes[service]](order)
    await reach('after', order)
    return reply.code(await callOthers(service, order)).send({})
  }

  app.post('/', { config: { transaction: true } }, handle)
  app.post('/hurried', { config: { transaction: { timeout: SHORT_TIMEOUT_MS } } }, handle)
  app.post('/resume', (_request, reply) => reply.send(resume()))
  app.post('/http', { config: { transaction: false } }, handle)
  app.post<{ Body: { data: Order } }>('/callback', ({ body }) => commit(body.data).then(() => ({})))
  app.get<{ Params: { id: string } }>('/seen/:id', ({ params }) => seen.get(Number(params.id)) ?? {})
  await app.listen({ host: '127.0.0.1', port: Number(new URL(origins[service]).port) })
}

for (const service of SERVICES) await start(service)
console.log('listening')
