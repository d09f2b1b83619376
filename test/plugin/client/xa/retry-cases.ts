// A dispatcher repeats a call whose first attempt has opened an XA branch before its 429.
import { Agent, RetryAgent, request } from 'undici'
import { createService, TRANSACTIONAL } from '../routes/service.ts'
import { add, take, xaTest } from './harness.ts'

xaTest('a retry after 429 commits unless the refused attempt has changed a row', async (t, database) => {
  const server = `127.0.0.1:${database.port}`
  const back = await createService(t, server, { trust: () => true })
  const pool: any = back.app.seata.xa(database.pool())
  let attempts: string[][] = []
  back.app.get('/', TRANSACTIONAL, async (_, reply) => {
    const one = await (database.dialect === 'mysql' ? pool.getConnection() : pool.connect())
    for (const sql of attempts.shift()!) await one.query(sql)
    one.release()
    reply.code(attempts.length > 0 ? 429 : 200)
  })
  const origin = await back.listen()
  const { app } = await createService(t, server, { propagateTo: [origin] })
  await app.ready()
  const dispatcher = new RetryAgent(new Agent(), { minTimeout: 1 }).compose(app.seata.interceptor)
  let id = 0
  function callAfter(...refused: string[]): Promise<unknown> {
    attempts = [refused, [add(++id)]]
    return app.seata.transaction({}, () => request(origin, { dispatcher }))
  }
  await callAfter('BEGIN', 'SELECT * FROM stock', 'COMMIT')
  await callAfter('BEGIN', take(1), 'ROLLBACK')
  await callAfter('BEGIN', 'SAVEPOINT s', take(1), 'ROLLBACK TO SAVEPOINT s', 'COMMIT')
  await callAfter(take(99))
  await t.throwsAsync(callAfter(take(1)), { message: /twice/ })
  await t.throwsAsync(callAfter('BEGIN', add(99), 'COMMIT'), { message: /twice/ })
  t.deepEqual([...(await database.entries()), ...(await database.stock())], [1, 2, 3, 4, 10, 10])
})
