// The manual's statements for a copy of the database. What a killed app leaves behind is what a snapshot would contain.
import { blocksOf } from '../docs/markdown.ts'
import { Replicas, THIS_VERSION } from '../e2e/replicas.ts'
import { runSql } from '../support/databases.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { SqlServer } from '../support/sql-server.ts'

for (const [block, product] of (['PostgreSQL', 'MariaDB'] as const).entries())
  longTest(`${product}: a cleaned copy repeats no transaction and no message`, async (t) => {
    const shop = new Replicas(t, await (await SqlServer.start(t, product)).createDatabase())
    await shop.migrate(THIS_VERSION)
    const production = await shop.startReplica(THIS_VERSION, { HOLD_MESSAGES: '1' })
    await shop.order(production)
    await shop.hang(production)
    await shop.end('SIGKILL', production)
    const copied = await shop.notes()

    await runSql(shop.url, blocksOf('docs/guides/operate/backup.md', 'sql')[block]!)
    const staging = await shop.startReplica()
    await fetch(`${staging.url}/retry`, { method: 'POST' })
    await shop.order(staging)
    await shop.empty()
    await eventually(async () => (await shop.notes()).includes('3 confirmed'), 'the new message')
    t.deepEqual(await shop.notes(), [...copied, '3 confirmed', '3 ordered', '3 paid'])
  })
