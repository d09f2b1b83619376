// Automatic rollback under real ORMs. The first run installs the ORMs from the npm registry.
import type { ExecutionContext } from 'ava'
import Fastify from 'fastify'
import pg from 'pg'
import client, { migrate } from '../../../../../plugin/client/index.ts'
import { eventually } from '../../../../support/eventually.ts'
import { startClient } from '../../../../support/node-client.ts'
import { IS_LONG } from '../../../../support/runs.ts'
import { install } from '../../libraries/install.ts'
import { type AtDatabase, atTest, longAtTest, serviceOf, valuesOf } from '../harness.ts'
import { asDocumented, manualTransaction, ORMS, type Orm, requireIn } from './orms.ts'
import { WALLETS } from './wallets.ts'

const REQUESTS = 200
const FATES = ['commit', 'rollback', 'none'] as const
const BROKEN = new Error('broken')

/** Each leaves the rows `id` and `id + 1`. */
const STYLES: ((orm: Orm, id: number) => PromiseLike<unknown>)[] = [
  ({ db, insert }, id) => Promise.all([insert(db, id), insert(db, id + 1)]),
  ({ insert, transaction }, id) => transaction(async (db) => [await insert(db, id), await insert(db, id + 1)]),
  ({ db, insert, batch }, id) => (batch ?? Promise.all.bind(Promise))([insert(db, id), insert(db, id + 1)]),
  async ({ db, insert, transaction }, id) => {
    await transaction(async (db) => insert(db, id + 2).then(() => Promise.reject(BROKEN))).catch((error) => {
      if (error !== BROKEN) throw error
    })
    return [await insert(db, id), await insert(db, id + 1)]
  }
]

/** Resolves for all requests at once, when the last has called it. */
function barrier(action: () => Promise<unknown> = async () => {}): () => Promise<unknown> {
  const all = Promise.withResolvers<void>()
  const passed = all.promise.then(action)
  let count = 0
  return () => {
    if (++count === REQUESTS) all.resolve()
    return passed
  }
}

async function concurrentRequests(t: ExecutionContext, database: AtDatabase, name: string): Promise<void> {
  await database.migrate('CREATE TABLE entry (id INT PRIMARY KEY)')
  const app = Fastify()
  const plain = database.pool(2)
  t.teardown(() => app.close())
  await app.register(client, { applicationId: 'shop', servers: [`127.0.0.1:${database.port}`] })
  const orm = await ORMS[name]!(app.seata.at(plain.pool ?? plain), database.dialect, app.seata)

  const expected: string[] = []
  const logged: string[] = []
  // An ORM that collects the queries of one tick may send them all in the context of the first.
  const start = barrier()
  const beforeDecisions = barrier(async () => {
    for (const { xid, rollback_info } of await database.sql('SELECT * FROM undo_log WHERE branch_id > 0'))
      for (const { after } of JSON.parse(rollback_info).changes) logged.push(`${after.id} ${xid}`)
  })
  for (const fate of FATES) {
    const options = {
      config: fate === 'none' ? {} : { transaction: { timeout: 600_000 } },
      preSerialization: () => beforeDecisions().then(() => ({}))
    }
    app.post<{ Params: { n: string } }>(`/${fate}/:n`, options, async (request, reply) => {
      const n = Number(request.params.n)
      if (fate !== 'none') expected.push(...idsOf(n).map((id) => `${id} ${request.transaction.xid}`))
      await start()
      await STYLES[n % STYLES.length]!(orm, n * 10)
      reply.code(fate === 'rollback' ? 422 : 200)
      // A lazy query runs only when Fastify awaits it.
      return orm.insert(orm.db, n * 10 + 5)
    })
  }
  const idsOf = (n: number) => [n * 10, n * 10 + 1, n * 10 + 5]
  const origin = await app.listen({ host: '127.0.0.1', port: 0 })

  const requests = Array.from({ length: REQUESTS }, (_, n) => ({ n, fate: FATES[n % FATES.length] }))
  await Promise.all(
    requests.map(async ({ n, fate }) => {
      const response = await fetch(`${origin}/${fate}/${n}`, { method: 'POST' })
      const body = await response.text()
      if (response.status === (fate === 'rollback' ? 422 : 200)) return
      throw new Error(`${fate} ${n} answered ${response.status}: ${body}`)
    })
  )
  t.deepEqual(logged.sort(), expected.sort())
  await eventually(async () => (await database.undoLogs()) === 0, 'phase two')
  t.deepEqual(
    (await database.sql('SELECT id FROM entry ORDER BY id')).map(({ id }) => id),
    requests.flatMap(({ n, fate }) => (fate === 'rollback' ? [] : idsOf(n)))
  )
}

for (const name of IS_LONG ? Object.keys(ORMS) : ['Prisma']) {
  atTest(
    `${name}: of ${REQUESTS} requests over 2 connections, each row is in its own transaction or in none`,
    (t, database) => concurrentRequests(t, database, name),
    name === 'Prisma' ? 'postgres' : undefined
  )
}

for (const name of IS_LONG ? Object.keys(ORMS) : ['Drizzle']) {
  atTest(
    `${name}: a locked row is answered with 503`,
    async (t, database) => {
      await database.migrate('CREATE TABLE entry (id INT PRIMARY KEY); INSERT INTO entry VALUES (1)')
      const [holder, plain, app] = [await database.service(), database.pool(), Fastify({ pluginTimeout: 0 })]
      t.teardown(() => app.close())
      await app.register(client, { applicationId: 'shop', servers: [`127.0.0.1:${database.port}`] })
      const orm = await ORMS[name]!(app.seata.at(plain.pool ?? plain, { lockRetries: 0 }), database.dialect, app.seata)
      for (const transaction of [true, false]) {
        app.get(`/alone/${transaction}`, { config: { transaction } }, async () => orm.insert(orm.db, 1))
        app.get(`/manual/${transaction}`, { config: { transaction } }, () =>
          manualTransaction(orm, async (db) => orm.insert(db, 1))
        )
        app.get(`/local/${transaction}`, { config: { transaction } }, async () =>
          orm.transaction(async (db) => orm.insert(db, 1))
        )
      }
      await holder.rollBack(async () => {
        await holder.pool.query('DELETE FROM entry')
        for (const url of [
          '/alone/true',
          '/alone/false',
          '/local/true',
          '/local/false',
          '/manual/true',
          '/manual/false'
        ]) {
          const { statusCode, headers, body } = await holder.api.transaction({ propagation: 'notSupported' }, () =>
            app.inject(url)
          )
          t.deepEqual([statusCode, headers['retry-after']], [503, '1'], `${url} ${body}`)
        }
      })
    },
    name === 'Prisma' || !IS_LONG ? 'postgres' : undefined
  )
}

for (const [name, open] of Object.entries(WALLETS)) {
  longAtTest(`${name}: optimistic locking refuses a write that is based on undone data`, async (t, database) => {
    await database.migrate(
      'CREATE TABLE wallet (id INT PRIMARY KEY, balance INT, version INT); INSERT INTO wallet VALUES (1, 100, 1)'
    )
    const { pool, commit, rollBack } = await database.service({ versionColumns: ['version'] })
    const read = await open(pool.pool ?? pool, database.dialect)
    let stale: Awaited<ReturnType<typeof read>>
    await rollBack(async () => {
      await (await read())(500)
      stale = await read()
    })
    await commit(async () => (await read())(-20))
    await t.throwsAsync(
      commit(() => stale(-10)),
      { message: /optimistic lock|stale/i }
    )
    t.deepEqual(await database.sql('SELECT balance FROM wallet'), [{ balance: 80 }])
  })
}

async function prismaWithoutExtension(t: ExecutionContext, database: AtDatabase): Promise<void> {
  await database.migrate('CREATE TABLE entry (id INT PRIMARY KEY)')
  const [at, plain, xa] = [await database.service(), database.pool(), await startClient(t, database.port)]
  await migrate(plain, { mode: 'xa' })
  let id = 0
  for (const { api, pool, commit } of [at, serviceOf(xa, xa.api.xa(plain), plain)]) {
    const { db, insert, has, batch, transaction } = await ORMS.Prisma!(pool, 'postgres', {
      prismaExtension: () => ({})
    })
    const extended = db.$extends(api.prismaExtension())
    await insert(db, ++id)
    await commit(() => insert(extended, ++id))
    const uses = [
      async () => insert(db, 0),
      async () => has!(db, 1),
      () => batch!([insert(db, 0)]),
      () => transaction(async (one) => insert(one, 0)),
      () => Promise.resolve(insert(db, 0)).catch(() => {})
    ]
    for (const use of uses) await t.throwsAsync(commit(use), { message: /prismaExtension/ })
    // Other code on the same pool may bring parsers of its own.
    const types = { getTypeParser: () => String }
    await commit(() => pool.query({ text: 'INSERT INTO entry VALUES ($1)', values: [++id], rowMode: 'array', types }))
  }
  t.deepEqual(await valuesOf(database, 'entry'), [[1], [2], [3], [4], [5], [6]])
}

atTest(
  'a client of Prisma without the extension is refused, also beside an extended one',
  prismaWithoutExtension,
  'postgres'
)

atTest("Fastify's own plugin for the database takes part", async (t, database) => {
  const { dialect, url } = database
  await database.migrate('CREATE TABLE entry (id INT PRIMARY KEY)')
  const plugin = requireIn(await install(`@fastify/${dialect}`))(`@fastify/${dialect}`)
  const app: any = Fastify({ pluginTimeout: 0 })
  t.teardown(() => app.close())
  await app.register(client, { applicationId: 'shop', servers: [`127.0.0.1:${database.port}`] })
  if (dialect === 'mysql') await app.register(plugin, { promise: true, connectionString: url })
  const pool = dialect === 'postgres' && app.seata.at(new pg.Pool({ connectionString: url }))
  await asDocumented("Fastify's", dialect, { app, pool, wrap: app.seata.at, fastifyPostgres: plugin })
  app.get('/:status', { config: { transaction: true } }, async ({ params: { status } }: any, reply: any) => {
    await (app.pg ?? app.mysql).query(`INSERT INTO entry VALUES (${status})`)
    const second = `INSERT INTO entry VALUES (-${status})`
    await (app.pg?.transact((one: any) => one.query(second)) ?? app.mysql.execute(second))
    return reply.code(status).send()
  })
  for (const status of [200, 402]) t.is((await app.inject(`/${status}`)).statusCode, status)
  t.deepEqual(await database.sql('SELECT id FROM entry ORDER BY id'), [{ id: -200 }, { id: 200 }])
})
