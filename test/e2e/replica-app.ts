// One replica of a shop with the coordinator inside: an order has an undo log, a fenced action, a message and a key.
// Its arguments are the checkout whose plugins it uses, and its database. With HOLD_MESSAGES, it cannot send messages.
import { join } from 'node:path'
import Fastify from 'fastify'
import mysql from 'mysql2/promise'
import pg from 'pg'

const [checkout, url] = process.argv.slice(2) as [string, string]
const app = Fastify({ pluginTimeout: 0, logger: { level: 'warn', stream: process.stderr } })
const routes = { routes: 'all', open: 'all' }
await app.register(import(join(checkout, 'plugin/index.ts')), { kv: url, peers: true, port: 0, ...routes })
await app.register(import(join(checkout, 'plugin/client/index.ts')), { applicationId: 'shop', nested: 'outside' })
const plain: any = url.startsWith('mysql') ? mysql.createPool(url) : new pg.Pool({ connectionString: url })
app.addHook('onClose', () => plain.end())
const pool = app.seata.at(plain)

const note =
  (what: string) =>
  (id: number, { client = plain }: any) =>
    client.query(`INSERT INTO notes VALUES ('${crypto.randomUUID()}', ${id}, '${what}')`)
const pay = app.seata.tcc('pay', {
  fence: plain,
  effects: 'local',
  prepare(_: number) {},
  commit: note('paid'),
  rollback: note('refunded')
})
const confirm = app.seata.afterCommit('confirm', {
  outbox: plain,
  run: (id: number) => (process.env.HOLD_MESSAGES ? Promise.reject(new Error('no mail')) : note('confirmed')(id, {}))
})

const transaction = { timeout: 600_000, idempotency: { pool: plain, scope: () => 'buyer' } }
app.post<{ Params: { id: string; end: string } }>(
  '/orders/:id/:end',
  { config: { transaction } },
  async ({ params }, reply) => {
    const id = Number(params.id)
    await note('ordered')(id, { client: pool })
    await pay(id)
    await confirm(id)
    if (params.end === 'hang') await new Promise(() => console.log(`hangs in ${app.seata.current()!.xid}.`))
    return reply.code(params.end === 'refuse' ? 402 : 200).send({ id })
  }
)
app.post('/retry', async () => confirm.retry().then(() => 'done'))

const http = await app.listen({ host: '127.0.0.1', port: 0 })
console.log(`Seata on :${app.seata.address!.port}, HTTP on ${http},`)
process.on('SIGTERM', () => void app.close())
