// What routes with XA answer, and what stays of their work.
import type { ExecutionContext } from 'ava'
import Fastify from 'fastify'
import client from '../../../../plugin/client/index.ts'
import { eventually, turns } from '../../../support/eventually.ts'
import { recordingLog } from '../../../support/log.ts'
import { connect, countsOf } from '../requests/pools.ts'
import { add, BROKEN, take, type XaDatabase, xaTest } from './harness.ts'

const config = { transaction: { timeout: 600_000 } }

async function startService(t: ExecutionContext, { pool, port }: XaDatabase, size?: number) {
  const [plain, app, logger] = [pool(size), Fastify({ pluginTimeout: 0 }), recordingLog()]
  t.teardown(() => app.close())
  await app.register(client, { applicationId: 'shop', servers: [`127.0.0.1:${port}`], trust: () => true, logger })
  return { app, plain, db: app.seata.xa(plain), lines: logger.lines }
}

xaTest(
  'only a failure that a retry may cure answers 503',
  async (t, database) => {
    await database.sql('CREATE TABLE line (id int REFERENCES entry DEFERRABLE INITIALLY DEFERRED)')
    const { app, db } = await startService(t, database)
    app.get('/', { config }, ({ headers }) => db.query(headers.sql).then(String, String))
    for (const [sql, status] of [
      ['INSERT INTO line VALUES (1)', 500],
      ['NOTIFY somebody', 500],
      ['CREATE TEMP TABLE scratch ()', 500],
      ['SELECT pg_terminate_backend(pg_backend_pid())', 503]
    ] as const) {
      const { statusCode, headers, json } = await app.inject({ url: '/', headers: { sql } })
      t.deepEqual(
        [statusCode, 'retry-after' in headers, json().code],
        [status, status === 503, 'SEATA_ROLLED_BACK'],
        sql
      )
    }
  },
  'postgres'
)

xaTest('an error handler works outside the failed transaction, also on the same rows', async (t, database) => {
  const { app, db, plain } = await startService(t, database)
  async function onConnection(...statements: string[]) {
    const one = await connect(db)
    for (const sql of statements) await one.query(sql)
    one.release()
  }
  const attempts: Record<string, () => Promise<unknown>> = {
    pool: () => db.query(take(1)),
    connection: () => onConnection(take(1)),
    local: () => onConnection('BEGIN', take(1), 'COMMIT'),
    global: () => app.seata.transaction({}, () => db.query(take(1))),
    original: () => plain.query(take(1))
  }
  app.setErrorHandler(async (_, { url }, reply) => attempts[url.slice(1)]!().then(() => reply.code(202).send()))
  app.get('/*', { config }, () => onConnection(take(1), take(2)).then(() => Promise.reject(BROKEN)))
  for (const [i, name] of Object.keys(attempts).entries())
    t.deepEqual([(await app.inject(`/${name}`)).statusCode, await database.stock()], [202, [9 - i, 10]], name)
})

xaTest(
  'a called route can answer inside a local transaction, also through an error handler',
  async (t, database) => {
    const { app, db } = await startService(t, database)
    let responses = 0
    app.addHook('onSend', async () => void responses++)
    app.setErrorHandler(async (_, __, reply) => reply.code(404).send('missing'))
    app.get('/:id', { config }, async ({ params: { id } }: any, reply) => {
      const one = await db.connect()
      for (const sql of ['BEGIN', add(id)]) await one.query(sql)
      await reply.code(201).send(id === '1' ? 'stored' : new Error('missing'))
      await one.query('COMMIT').finally(() => one.release())
    })
    await app.ready()
    const call = (url: string) => app.seata.transaction({}, () => app.inject({ url, headers: app.seata.headers() }))
    t.like(await call('/1'), { statusCode: 201, body: 'stored' })
    t.like(await call('/2'), { statusCode: 404, body: 'missing' })
    t.deepEqual([responses, await database.entries()], [2, [1]])
  },
  'postgres'
)

xaTest('a write after the answer waits for the caller, and holds no connection meanwhile', async (t, database) => {
  const { app, db, plain, lines } = await startService(t, database)
  const results: unknown[] = []
  app.get('/:id', { config }, async ({ params: { id } }: any, reply) => {
    await db.query(add(id))
    await reply.send()
    const one = await connect(db)
    const writing = one.query(`INSERT INTO entry SELECT id + 1 FROM entry WHERE id = ${id}`)
    results.push(
      await writing.then(
        () => 'written',
        ({ code }: any) => code
      )
    )
    one.release()
  })
  await app.ready()
  const call = (url: string, end: () => unknown) =>
    app.seata.transaction({}, async () => {
      await app.inject({ url, headers: app.seata.headers() })
      await eventually(() => countsOf(plain).all === countsOf(plain).idle, 'the return of the connection')
      t.deepEqual([await database.entries(), countsOf(plain).idle], [[], countsOf(plain).all])
      return end()
    })
  await t.throwsAsync(
    call('/10', () => Promise.reject(BROKEN)),
    { is: BROKEN }
  )
  await eventually(() => results.length === 1, 'the refusal')
  await call('/20', () => {})
  await eventually(() => results.length === 2, 'the write')
  t.deepEqual(
    [results, await database.entries()],
    [
      ['SEATA_TRANSACTION_ENDED', 'written'],
      [20, 21]
    ]
  )
  t.false(lines.some(({ text }) => text.includes('write before you answer')))
})

xaTest(
  'a write that outlives the handler of a called route is logged, even if its error is caught',
  async (t, database) => {
    const { app, db, lines } = await startService(t, database)
    const start = Promise.withResolvers<void>()
    let late!: Promise<PromiseSettledResult<unknown>[]>
    app.get('/', { config }, async () => {
      const one = await db.connect()
      late = start.promise
        .then(() => Promise.allSettled([db.query(add(1)), one.query('BEGIN'), db.query('SELECT 1')]))
        .finally(() => one.release())
      return ''
    })
    await app.ready()
    await app.seata.transaction({}, () => app.inject({ url: '/', headers: app.seata.headers() }))
    start.resolve()
    for (const result of await late) t.like(result, { reason: { code: 'SEATA_TRANSACTION_ENDED' } })
    t.is(lines.filter(({ text }) => text.includes('write before you answer')).length, 2)
  },
  'postgres'
)

/** Calls a route that holds two connections, writes entry 1, answers, and goes on. */
async function afterAnswer(t: ExecutionContext, database: XaDatabase, work: (a: any, b: any) => Promise<void>) {
  const { app, db } = await startService(t, database)
  const done = Promise.withResolvers<void>()
  app.get('/', { config }, async (_, reply) => {
    const [a, b] = [await connect(db), await connect(db)]
    await a.query(add(1))
    await reply.send()
    await work(a, b)
      .finally(() => b.release())
      .then(done.resolve, done.reject)
  })
  await app.ready()
  await app.seata.transaction({}, () => app.inject({ url: '/', headers: app.seata.headers() }))
  await done.promise
}

xaTest('after the branch, no connection gets into the local transaction or lock of another', async (t, database) => {
  const isMysql = database.dialect === 'mysql'
  await afterAnswer(t, database, async (a, b) => {
    const lock = isMysql ? "SELECT GET_LOCK('job', 0)" : 'SELECT pg_try_advisory_lock(1)'
    await t.throwsAsync(a.query(lock), { message: /share a session/ })
    for (const sql of ['BEGIN', add(2)]) await a.query(sql)
    const waiting = b.query(add(3))
    if (isMysql) a.destroy()
    else a.release(true)
    await waiting
  })
  t.deepEqual(await database.entries(), [1, 3])
})

xaTest(
  'after the branch, SET TRANSACTION applies to its own connection',
  async (t, database) => {
    await afterAnswer(t, database, async (a, b) => {
      await a.query('SET TRANSACTION READ ONLY')
      const waiting = b.query(add(2))
      await a.query('BEGIN')
      await t.throwsAsync(a.query(add(3)), { message: /READ ONLY/ })
      await a.query('COMMIT').finally(() => a.release())
      await waiting
    })
    t.deepEqual(await database.entries(), [1, 2])
  },
  'MySQL'
)

xaTest(
  'a second call gets a connection while a late statement of the first holds the last one',
  async (t, database) => {
    const { app, db } = await startService(t, database, 1)
    const waits = Promise.withResolvers<void>()
    app.get(
      '/:id',
      { config: { transaction: { ...config.transaction, independent: true } } },
      async ({ params: { id } }: any, reply) => {
        const one = await connect(db)
        await reply.send()
        const late = one.query(add(id))
        void turns().then(waits.resolve)
        await late.finally(() => one.release())
      }
    )
    await app.ready()
    await app.seata.transaction({}, async () => {
      for (const url of ['/1', '/2']) {
        t.is((await app.inject({ url, headers: app.seata.headers() })).statusCode, 200)
        await waits.promise
      }
    })
    await app.close()
    t.deepEqual(await database.entries(), [1, 2])
  }
)
