// The example and the test of docs/guides/node/queues.md, and the warning of late writes.
import assert from 'node:assert'
import { blocksOf } from '../../../docs/markdown.ts'
import { PATIENCE_MS } from '../../../support/eventually.ts'
import { requireIn } from '../at/orms/orms.ts'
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
