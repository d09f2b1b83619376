// A service with two pools in XA mode.
import { migrate } from '../../../../plugin/client/index.ts'
import { createService, HOUR_MS, startSeata } from '../routes/service.ts'
import { add, xaTest } from './harness.ts'

xaTest(
  'a plain route is refused after a write through either pool, even if its caller passes on no names',
  async (t, database) => {
    const server = `127.0.0.1:${database.port}`
    const second = database.pool(4, await database.server.createDatabase())
    await second.query('CREATE TABLE entry (id INT PRIMARY KEY)')
    await migrate(second, { mode: 'xa' })
    const { app, listen } = await createService(t, server, { trust: () => true })
    const pools = [database.pool(), second].map((pool) => app.seata.xa(pool))
    app.get('/', async () => 'old rows')
    const [origin, launcher] = [await listen(), await startSeata(t, server)]
    for (const pool of pools) {
      const answers = await launcher.transaction({ timeout: HOUR_MS }, ({ xid }) =>
        launcher.transaction({ propagation: 'notSupported' }, async () => {
          const read = async () => (await fetch(origin, { headers: { TX_XID: xid } })).text()
          const before = await read()
          await app.seata.join(xid, () => pool.query(add(1)))
          return { before, after: await read() }
        })
      )
      t.is(answers.before, 'old rows')
      t.regex(answers.after, /XA hides what that has written/)
    }
  },
  'postgres'
)
