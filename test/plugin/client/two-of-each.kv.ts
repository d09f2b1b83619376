// Rules on a real database that show only with a second pool or attempt.
import { migrate } from '../../../plugin/client/index.ts'
import { eventually } from '../../support/eventually.ts'
import { startClient } from '../../support/node-client.ts'
import { createService, HOUR_MS, startSeata } from './routes/service.ts'
import { add, BROKEN, xaTest } from './xa/harness.ts'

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
      t.regex(answers.after, /XA hides what an earlier call of that transaction has written/)
    }
  },
  'postgres'
)

/** Each takes another way through the fence. */
const COMPENSATED = {
  'a local step of a transaction that rolls back': { effects: 'local', commits: false },
  'an external step of a transaction that rolls back': { effects: 'external', commits: false },
  'a failed step whose report is lost, and whose transaction commits,': { effects: 'external', commits: true }
} as const

for (const [title, { effects, commits }] of Object.entries(COMPENSATED))
  xaTest(
    `${title} is compensated again if its first compensation fails`,
    async (t, database) => {
      const launcher = await startSeata(t, `127.0.0.1:${database.port}`)
      const wallet = await startClient(t, database.port)
      if (commits) wallet.resources.report = async () => {}
      let attempts = 0
      const charge = wallet.api.step('charge', {
        fence: database.pool(),
        effects,
        run: () => commits && Promise.reject(new Error('declined')),
        async compensate(_, { client }) {
          await client.query(add(++attempts))
          if (attempts === 1) throw new Error('the bank is down')
        }
      })
      const order = launcher.transaction({ timeout: HOUR_MS }, async ({ xid }) => {
        const call = wallet.api.join(xid, () => charge())
        if (commits) await t.throwsAsync(call, { message: 'declined' })
        else await call.then(() => Promise.reject(BROKEN))
      })
      await (commits ? order : t.throwsAsync(order, { message: /broken/ }))
      await eventually(async () => (await database.entries()).length > 0, 'the compensation')
      t.deepEqual(await database.entries(), [2])
    },
    'postgres'
  )
