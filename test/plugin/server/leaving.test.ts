// What the ready probe says between a server's withdrawal and its stop.
import test from 'ava'
import { startApp } from '../../support/app.ts'
import { eventually } from '../../support/eventually.ts'

test('a server that has withdrawn stays ready, and says that it is leaving', async (t) => {
  const { app } = await startApp(t, { routes: 'health' })
  const probe = () => app.inject('/health?probe=ready')
  await eventually(async () => (await probe()).statusCode === 200)
  t.is((await probe()).headers['x-leaving'], undefined)
  await app.seata.withdraw()
  const { statusCode, headers } = await probe()
  t.deepEqual([statusCode, headers['x-leaving']], [200, 'true'])
})
