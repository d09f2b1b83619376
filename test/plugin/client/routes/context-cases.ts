// Requests that share few sockets and database connections stay in their own transactions. branches.kv.ts runs this test with its databases.
import { Agent, getGlobalDispatcher, setGlobalDispatcher } from 'undici'
import { startApp } from '../../../support/app.ts'
import { eventually } from '../../../support/eventually.ts'
import { databaseTest, note } from '../branches/drivers.ts'
import { createService, startCallee, TRANSACTIONAL } from './service.ts'

const REQUESTS = 200

databaseTest(
  '200 requests over 2 connections and 2 sockets: each query and call has its own XID or none',
  async (t, database) => {
    const original = getGlobalDispatcher()
    t.teardown(() => setGlobalDispatcher(original))
    setGlobalDispatcher(new Agent({ connections: 2 }))
    const pool = database.pool(2)
    const callee = await startCallee(t)
    const { port } = await startApp(t)
    const { app, listen } = await createService(t, `127.0.0.1:${port}`, { propagateTo: [callee.origin] })
    const write = app.seata.tcc('write', {
      fence: pool,
      effects: 'local',
      prepare: (label: string, { client }) => note(client, `prepared ${label} ${app.seata.current()?.xid}`),
      commit: (label, { client, xid }) => note(client, `committed ${label} ${xid}`),
      rollback: (label, { client, xid }) => note(client, `rolledBack ${label} ${xid}`)
    })
    const call = async (label: string) => (await fetch(`${callee.origin}/${label}`)).text()
    app.get<{ Params: { status: string } }>('/in/:status', TRANSACTIONAL, async ({ params, transaction }, reply) => {
      await Promise.all([write(transaction.xid), call(transaction.xid)])
      await call(transaction.xid)
      return reply.code(Number(params.status)).send(transaction.xid)
    })
    app.get('/plain', async () => {
      await pool.query('SELECT 1')
      await call('none')
      return app.seata.current()?.xid ?? 'none'
    })

    const origin = await listen()
    const dispatcher = new Agent({ connections: 20 })
    const paths = Array.from({ length: REQUESTS }, (_, i) => ['/in/200', '/in/409', '/plain'][i % 3]!)
    const answers = await Promise.all(
      paths.map(async (path) => (await dispatcher.request({ origin, path, method: 'GET' })).body.text())
    )
    const expected = answers.flatMap((xid, i) =>
      paths[i] === '/plain'
        ? []
        : ['prepared', paths[i] === '/in/200' ? 'committed' : 'rolledBack'].map((step) => `${step} ${xid} ${xid}`)
    )
    await eventually(async () => (await database.notes()).length >= expected.length, 'phase two')
    t.deepEqual((await database.notes()).sort(), expected.sort())
    t.deepEqual(
      answers.map((xid) => xid === 'none'),
      paths.map((path) => path === '/plain')
    )
    t.is(callee.requests.length, REQUESTS + expected.length / 2)
    for (const { url, headers } of callee.requests) t.is(`/${headers.tx_xid ?? 'none'}`, url)
  },
  'postgres'
)
