// XA under real ORMs, in the routes of an app.
import type { ExecutionContext } from 'ava'
import Fastify from 'fastify'
import client from '../../../../plugin/client/index.ts'
import { PATIENCE_MS } from '../../../support/eventually.ts'
import { firstOrAll, IS_LONG } from '../../../support/runs.ts'
import { manualTransaction, ORMS } from '../at/orms/orms.ts'
import { add, BROKEN, type XaDatabase, xaTest } from './harness.ts'

async function startShop(
  t: ExecutionContext,
  { pool, port, dialect }: XaDatabase,
  name: string,
  lockTimeout: number,
  plain = pool(2)
) {
  const app = Fastify({ pluginTimeout: 0 })
  t.teardown(() => app.close())
  await app.register(client, { applicationId: 'shop', servers: [`127.0.0.1:${port}`] })
  return { app, orm: await ORMS[name]!(app.seata.xa(plain.pool ?? plain, { lockTimeout }), dialect, app.seata) }
}

const OUTSIDE = { propagation: 'notSupported' } as const
const config = { transaction: { timeout: 600_000 } }

for (const name of IS_LONG ? Object.keys(ORMS) : ['Drizzle']) {
  const only = name === 'Prisma' ? 'postgres' : undefined

  xaTest(
    `${name}: its transactions work in parallel, by hand, nested, and beside plain queries`,
    async (t, database) => {
      const { app, orm } = await startShop(t, database, name, PATIENCE_MS)
      const { db, insert, transaction } = orm
      app.get('/:n', { config }, async ({ params }: any, reply) => {
        const id = params.n * 100
        await Promise.all([
          transaction(async (one) => insert(one, id)),
          t.throwsAsync(
            transaction(async (one) => insert(one, id + 50).then(() => Promise.reject(BROKEN))),
            { is: BROKEN }
          ),
          insert(db, id + 2),
          manualTransaction(orm, async (one) => insert(one, id + 4))
        ])
        await t.throwsAsync(async () => insert(db, id))
        await transaction(async (one) => [
          await insert(one, id + 6),
          await insert(db, id + 8),
          await transaction(async (inner) => insert(inner, id + 10))
        ])
        return reply.code(params.n % 2 ? 422 : 200).send()
      })
      // At its default level, MySQL locks the gap that an undone insert leaves. Requests that share one can deadlock.
      await database.sql([99, 199, 299].map(add).join(';'))
      const answers = await Promise.all([0, 1, 2, 3].map((n) => app.inject(`/${n}`)))
      t.deepEqual(
        answers.map(({ statusCode, body }) => body || statusCode),
        [200, 422, 200, 422]
      )
      t.deepEqual(
        (await database.entries()).filter((id) => id % 100 !== 99),
        [0, 200].flatMap((id) => [0, 2, 4, 6, 8, 10].map((i) => id + i))
      )
    },
    only
  )

  xaTest(
    `${name}: a lock timeout is answered with 503`,
    async (t, database) => {
      const [holder, { app, orm }] = [await database.service(), await startShop(t, database, name, 100)]
      app.get('/alone', { config }, async () => orm.insert(orm.db, 2))
      app.get('/manual', { config }, () => manualTransaction(orm, async (one) => orm.insert(one, 2)))
      await holder.rollBack(async () => {
        await holder.pool.query(add(2))
        for (const url of ['/alone', '/manual']) {
          const { statusCode, headers, body } = await holder.api.transaction(OUTSIDE, () => app.inject(url))
          t.deepEqual([statusCode, headers['retry-after']], [503, '1'], body)
        }
      })
    },
    only
  )
}

for (const name of firstOrAll(['Knex', 'Sequelize', 'TypeORM', 'Prisma']))
  xaTest(
    `${name}: a transaction can look up rows of its own table through the pool`,
    async (t, database) => {
      const plain = database.pool(2)
      // At MySQL's default level, parallel calls of TypeORM's `save` deadlock on the gap that they read.
      if (database.dialect === 'mysql' && name === 'TypeORM')
        plain.on('connection', (one: any) => one.query('SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED'))
      const { app, orm } = await startShop(t, database, name, PATIENCE_MS, plain)
      const { db, insert, has, remove, transaction } = orm
      app.get('/:n', { config }, async ({ params }: any) => {
        const ids = [1, 2].map((id) => params.n * 10 + id)
        const found: boolean[] = []
        // The second transaction must find what the first has written.
        for (const write of [insert, remove!])
          await transaction(async (one) => {
            for (const id of ids) {
              found.push(Boolean(await has!(db, id)))
              await write(one, id)
            }
          })
        return found
      })
      for (const answer of await Promise.all([0, 1, 2].map((n) => app.inject(`/${n}`))))
        t.deepEqual(answer.json(), [false, false, true, true])
    },
    name === 'Prisma' ? 'postgres' : undefined
  )
