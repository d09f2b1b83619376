// Transactional routes and proxies with our coordinator. test/java/node-routes.java.ts runs the same cases with a Java server.
import test from 'ava'
import { TcpProxy } from '../../../e2e/proxy.ts'
import { connect } from '../../../support/app.ts'
import { eventually } from '../../../support/eventually.ts'
import { DECISION_CASES } from './decision-cases.ts'
import { LATE_CASES } from './late-cases.ts'
import { PROXY_CASES } from './proxy-cases.ts'
import { RACE_CASES } from './race-cases.ts'
import { createService, sharedCoordinator, TRANSACTIONAL } from './service.ts'

const server = sharedCoordinator()

for (const [title, run] of Object.entries({ ...DECISION_CASES, ...LATE_CASES, ...RACE_CASES }))
  test(title, (t) => run(t, server()))
for (const [title, run] of Object.entries(PROXY_CASES)) test(`proxy: ${title}`, (t) => run(t, server()))

test('a commit that the coordinator refuses is 503, with the XID', async (t) => {
  const { app, work, fate, xids } = await createService(t, server())
  const other = await connect(t, { port: Number(server().split(':')[1]) })
  await other.keepAlive().registerTM()
  app.post('/', TRANSACTIONAL, async (request) => {
    await work()
    await other.rollback(request.transaction.xid)
    return 'success'
  })
  const response = await app.inject({ method: 'POST', url: '/' })
  t.is(await fate(), 'rolled back')
  t.like(response.json(), { statusCode: 503, code: 'SEATA_ROLLED_BACK' })
  t.true(response.body.includes(xids[0]!))
})

test('an unknown outcome is 500, with the XID; a route that cannot begin is 503, and does not run', async (t) => {
  const network = await TcpProxy.start(t, server())
  const { app } = await createService(t, network.address, { commitTimeout: 1, connectTimeout: 1, failFast: false })
  const xids: string[] = []
  app.post('/', TRANSACTIONAL, async (request) => {
    xids.push(request.transaction.xid)
    network.close()
    return 'success'
  })
  const post = async () => (await app.inject({ method: 'POST', url: '/' })).json()
  let body = { message: '' }
  await eventually(async () => {
    body = await post()
    return xids.length > 0
  }, 'the connection')
  t.like(body, { statusCode: 500, code: 'SEATA_OUTCOME_UNKNOWN' })
  t.true(body.message.includes(xids[0]!))
  t.like(await post(), { statusCode: 503, code: 'SEATA_UNAVAILABLE' })
  t.is(xids.length, 1)
})
