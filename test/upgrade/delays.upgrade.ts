// A replica with the client of the last release shares an outbox with ours, and sends no message early.
import { migrate } from '../../plugin/client/index.ts'
import { addClient } from '../../plugin/client/routes/plugin.ts'
import { atTest } from '../plugin/client/at/harness.ts'
import { releasedAddClient } from '../plugin/client/released.ts'
import { createService } from '../plugin/client/routes/service.ts'
import { eventually } from '../support/eventually.ts'

const DAY_MS = 24 * 3_600_000

atTest(
  'an old replica neither commits nor shortens a delayed message, and sends the others',
  async (t, { pool: open, port, sql }) => {
    const pool = open()
    await migrate(pool, { mode: 'tcc' })
    const sent: string[] = []
    async function start(version: string, add = addClient) {
      const { app } = await createService(t, `127.0.0.1:${port}`, { applicationId: 'shop', pool }, {}, add)
      const run = (text: string) => {
        if (text === 'handed over' && version === 'new') throw new Error('down')
        sent.push(`${version}: ${text}`)
      }
      const mail = app.seata.afterCommit('mail', { run })
      await app.ready()
      return { app, seata: app.seata, mail }
    }
    const [old, ours] = [await start('old', await releasedAddClient()), await start('new')]
    await ours.mail.send('stored', { delay: DAY_MS })
    await ours.mail.send('handed over')
    // The process that has registered the branch is gone before the commit.
    await old.seata.transaction({}, async ({ xid }) => {
      await ours.seata.join(xid, () => ours.mail('registered', { delay: DAY_MS }))
      await ours.app.close()
    })
    await eventually(() => sent.length > 0, "the old replica's lease")
    const next = await start('next')
    await eventually(async () => (await sql('SELECT FROM seata.outbox')).length === 3, 'the commit')
    const delayed = (await next.mail.pending()).filter(({ input }) => input !== 'handed over')
    t.deepEqual(sent, ['old: handed over'])
    t.deepEqual(
      delayed.map(({ input, committedAt, nextAttemptAt }) => [input, +nextAttemptAt! - +committedAt >= DAY_MS]),
      [
        ['stored', true],
        ['registered', true]
      ]
    )
  },
  'postgres'
)
