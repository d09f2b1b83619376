// Calls that do not end as a part of their transaction: a read that writes, and an optional call that is given up.
import { eventually, PATIENCE_MS } from '../../../support/eventually.ts'
import { connect } from '../requests/pools.ts'
import { createService, HOUR_MS, startSeata, TRANSACTIONAL } from '../routes/service.ts'
import { add, xaTest } from './harness.ts'

xaTest("a trusted caller's read may not write, through the wrapped pool or the original", async (t, database) => {
  const server = `127.0.0.1:${database.port}`
  const { app, listen } = await createService(t, server, {
    trust: ({ headers }) => headers.authorization === 'service'
  })
  const plain = database.pool()
  const db = app.seata.xa(plain)
  const ways: Record<string, (sql: string) => Promise<unknown>> = {
    wrapped: (sql) => db.query(sql),
    original: (sql) => plain.query(sql),
    connection: (sql) => connect(db).then((one) => one.query(sql).finally(() => one.release())),
    transaction: (sql) => app.seata.transaction({}, () => db.query(sql))
  }
  app.get('/:way/:id', async ({ params: { way, id } }: any) => {
    await ways[way]!(id === 'read' ? 'SELECT * FROM entry' : add(id)).catch(() => {})
  })
  const origin = await listen()
  const seata = await startSeata(t, server, { propagateTo: [origin] })
  const call = (path: string, authorization: string) =>
    seata.transaction(
      { timeout: HOUR_MS },
      async () => (await fetch(origin + path, { headers: { authorization } })).status
    )
  for (const [index, way] of Object.keys(ways).entries()) {
    t.is(await call(`/${way}/read`, 'service'), 200, way)
    await t.throwsAsync(call(`/${way}/${10 + index}`, 'service'), { message: /has tried to write/ }, way)
    t.is(await call(`/${way}/${index}`, 'customer'), 200, way)
  }
  t.deepEqual(await database.entries(), [0, 1, 2, 3])
})

xaTest('a slow optional service lets the order commit, unless it has prepared its branch', async (t, database) => {
  const server = `127.0.0.1:${database.port}`
  const wallet = await createService(t, server, { trust: () => true })
  const ofWallet = wallet.app.seata.xa(database.pool(), { lockTimeout: PATIENCE_MS })
  let patience = new AbortController()
  wallet.app.post('/slow/:id', TRANSACTIONAL, async ({ params, transaction }: any) => {
    await ofWallet.query(add(params.id))
    patience.abort()
    await new Promise((resolve) => transaction.signal.addEventListener('abort', resolve))
  })
  wallet.app.post('/fast/:id', TRANSACTIONAL, async ({ params }: any, reply) => {
    await ofWallet.query(add(params.id))
    // The plugin writes the answer only after the prepare.
    reply.raw.end = () => reply.raw.destroy() as never
    return {}
  })
  const origin = await wallet.listen()
  const orders = await createService(t, server, { propagateTo: [origin] })
  const { seata } = orders.app
  const db = seata.xa(database.pool(), { lockTimeout: PATIENCE_MS })
  orders.app.post('/:speed/:id', TRANSACTIONAL, async ({ params: { speed, id }, transaction }: any) => {
    patience = new AbortController()
    await db.query(add(id))
    const { signal } = patience
    await seata.mayFail(() => fetch(`${origin}/${speed}/${id}1`, { method: 'POST', signal })).catch(() => {})
    // The client itself waits only for a moment, which a busy machine can exceed.
    if (speed === 'slow')
      await eventually(async () => (await transaction.foreignBranches.find()) === 'none', 'the report')
    return {}
  })
  for (const [url, status] of Object.entries({ '/slow/1': 200, '/fast/2': 503, '/slow/3': 200 }))
    t.is((await orders.app.inject().post(url)).statusCode, status, url)
  t.deepEqual(await database.entries(), [1, 3])
})
