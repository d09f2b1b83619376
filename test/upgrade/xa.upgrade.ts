// A client prepares XA branches and is replaced by another version, which must find them by their ids and fence rows.
import type * as entry from '../../plugin/client/index.ts'
import * as ours from '../../plugin/client/instance/client.ts'
import { longAtTest } from '../plugin/client/at/harness.ts'
import { add, PREPARED } from '../plugin/client/xa/harness.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { silentLog } from '../support/log.ts'
import { LAST, moduleOf, storedSince } from './released.ts'

const CHANGES = [
  ...storedSince('0.6.0').map(
    ([version, commit]) => [`this version ends the branches that ${version} has prepared`, commit, true] as const
  ),
  ['the last release ends the branches that this version has prepared', LAST, false] as const
]

for (const product of ['postgres', 'MySQL'] as const)
  for (const [title, commit, isUpgrade] of CHANGES)
    longAtTest(
      title,
      async (t, { sql, pool, port, dialect }) => {
        const theirs = await moduleOf<typeof ours>(commit, 'plugin/client/instance/client.ts')
        const { migrate } = await moduleOf<typeof entry>(commit, 'plugin/client/index.ts')
        const [first, second] = isUpgrade ? [theirs, ours] : [ours, theirs]
        async function start({ openClient }: typeof ours) {
          const servers = [`127.0.0.1:${port}`]
          const client = openClient({ applicationId: 'shop', servers, logger: silentLog, connectTimeout: PATIENCE_MS })
          t.teardown(client.close)
          const wrapped = client.api.xa(pool())
          await client.start()
          await client.xaPools.ready()
          return { ...client, wrapped, requests: client.transactions.requests }
        }
        await sql('CREATE TABLE entry (id INT PRIMARY KEY)')
        await migrate(pool(1), { mode: 'xa' })
        const old = await start(first)
        const xids = [await old.requests.begin('kept', 600_000), await old.requests.begin('undone', 600_000)] as const
        for (const [id, xid] of xids.entries()) await old.api.join(xid, () => old.wrapped.query(add(id)))
        await old.close()

        const { requests, xaPools } = await start(second)
        await xaPools.scan()
        t.is((await sql(PREPARED[dialect])).length, 2)
        t.like(await requests.commit(xids[0]), { outcome: 'committed', needsOperator: false })
        t.like(await requests.rollback(xids[1]), { outcome: 'rolledBack', needsOperator: false })
        await eventually(async () => (await sql(PREPARED[dialect])).length === 0, 'phase two')
        t.deepEqual(await sql('SELECT id FROM entry'), [{ id: 0 }])
      },
      product
    )
