// What an order must keep although it saves flushes.
import test from 'ava'
import pg from 'pg'
import { migrate } from '../../../../plugin/client/index.ts'
import { startApp } from '../../../support/app.ts'
import { SqlServer } from '../../../support/sql-server.ts'
import { createService } from '../routes/service.ts'

test('a running request keeps its key through a crash of the database', async (t) => {
  // Only a commit that waits for its flush is written soon.
  const settings = ['-F', '--wal-writer-delay=10s', '--autovacuum=off']
  const server = await SqlServer.launch('PostgreSQL', { settings })
  t.teardown(server.stop)
  const pool = new pg.Pool({ connectionString: server.url() }).on('error', () => {})
  t.teardown(() => pool.end())
  await migrate(pool, { mode: 'at' })
  const { port } = await startApp(t, { routes: 'none' })
  const { app } = await createService(t, `127.0.0.1:${port}`, { pool })
  const post = () => app.inject({ method: 'POST', url: '/', headers: { 'idempotency-key': 'one' } })
  let runs = 0
  app.post('/', { config: { transaction: { timeout: 600_000, idempotency: { scope: () => 7 } } } }, async () => {
    if (++runs > 1) return 'a second order'
    await server.kill()
    await server.start()
    const { statusCode } = await app.seata.transaction({ propagation: 'notSupported' }, post)
    return `the repeated request got ${statusCode}`
  })
  t.deepEqual([(await post()).body, runs], ['the repeated request got 409', 1])
})
