// The example and the test of docs/guides/node/queues.md, and the warning of late writes.
import assert from 'node:assert'
import { blocksOf } from '../../../docs/markdown.ts'
import { PATIENCE_MS } from '../../../support/eventually.ts'
import { firstOrAll } from '../../../support/runs.ts'
import { manualTransaction, ORMS, requireIn } from '../at/orms/orms.ts'
import { connect } from '../requests/pools.ts'
import { createService, TRANSACTIONAL } from '../routes/service.ts'
import { add, xaTest } from './harness.ts'

/** Fastify depends on it. */
const fastq = requireIn(import.meta.dirname)('fastq')
const CODE = blocksOf('docs/guides/node/queues.md', 'js').join('\n')

xaTest(
  "the manual's queue passes the manual's test, without a warning of late writes",
  async (t, { sql, pool, port }) => {
    await sql('CREATE TABLE orders (id INT PRIMARY KEY)')
    const { app, logged } = await createService(t, `127.0.0.1:${port}`)
    const db = app.seata.xa(pool(), { lockTimeout: PATIENCE_MS })
    await new Function('app', 'db', 'fastq', 'assert', `return (async () => {${CODE}})()`)(app, db, fastq, assert)
    // The only line is about the database of the tests, which does not flush.
    t.deepEqual(
      logged.map(({ msg }) => msg),
      ['a crash can lose prepared branches, like any commit: set fsync to on']
    )
  },
  'postgres'
)

xaTest(
  'a write after the commit is warned of, but neither a read nor a reply in a local transaction',
  async (t, { pool, port }) => {
    const { app, logged } = await createService(t, `127.0.0.1:${port}`)
    const db = app.seata.xa(pool())
    const late: Promise<unknown>[] = []
    for (const [name, sql] of Object.entries({ read: 'SELECT * FROM entry', write: add(1) }))
      app.get(
        `/${name}`,
        TRANSACTIONAL,
        (_, reply) => void late.push(Promise.resolve(reply.send()).then(() => db.query(sql)))
      )
    app.get('/local', TRANSACTIONAL, async (_, reply) => {
      const one = await connect(db)
      for (const sql of ['BEGIN', add(2)]) await one.query(sql)
      await reply.send()
      await one.query('COMMIT').finally(() => one.release())
    })
    for (const url of ['/read', '/write', '/local']) t.is((await app.inject(url)).statusCode, 200)
    await Promise.all(late)
    t.deepEqual(
      logged.flatMap(({ msg }) => /(\S+) has outlasted/.exec(msg)?.[1] ?? []),
      ['/write']
    )
  }
)

for (const name of firstOrAll(Object.keys(ORMS)))
  xaTest(
    `${name}: jobs with a handle stay in their request, although the queue starts them in another`,
    async (t, { pool, port, dialect, entries }) => {
      const { app } = await createService(t, `127.0.0.1:${port}`)
      const plain = pool(30)
      const orm = await ORMS[name]!(app.seata.xa(plain.pool ?? plain, { lockTimeout: PATIENCE_MS }), dialect, app.seata)
      let strays = 0
      const queue = fastq.promise(async ({ bound, id, xid }: any) => {
        if (app.seata.current()?.xid !== xid) strays++
        // Sequelize's queries are those of its model. For the others, only the ORM's own object is bound.
        const { insert } = name === 'Sequelize' ? bound : orm
        await insert(bound.db, id)
        await bound.transaction(async (one: unknown) => insert(one, id + 1))
        await manualTransaction(bound, async (one) => insert(one, id + 2))
      }, 1)
      app.post('/:id', TRANSACTIONAL, async ({ params, transaction }: any, reply) => {
        await queue.push({ bound: transaction.bind(orm), id: Number(params.id), xid: transaction.xid })
        return reply.code(params.id % 30 ? 200 : 402).send()
      })
      const ids = Array.from({ length: 12 }, (_, index) => 10 * index)
      const answers = await Promise.all(ids.map((id) => app.inject().post(`/${id}`)))
      t.deepEqual(
        answers.map(({ statusCode, body }) => body || statusCode),
        ids.map((id) => (id % 30 ? 200 : 402))
      )
      t.deepEqual(
        await entries(),
        ids.flatMap((id) => (id % 30 ? [id, id + 1, id + 2] : []))
      )
      t.true(strays > 0)
    },
    name === 'Prisma' ? 'postgres' : undefined
  )
