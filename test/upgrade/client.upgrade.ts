// The client for Node of 0.3.0 and this one share databases, and finish each other's branches.
import type { ExecutionContext } from 'ava'
import Fastify from 'fastify'
import * as ours from '../../plugin/client/index.ts'
import { blocksOf } from '../docs/markdown.ts'
import { longAtTest } from '../plugin/client/at/harness.ts'
import { openBank } from '../plugin/client/programs/bank.ts'
import { generate } from '../plugin/client/programs/program.ts'
import { runCommand } from '../support/command.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { silentLog } from '../support/log.ts'
import { longTest } from '../support/long-test.ts'
import { startClient } from '../support/node-client.ts'
import { checkout, moduleOf } from './released.ts'

const V0_3 = '355affa'
const released = () => moduleOf<typeof ours>(V0_3, 'plugin/client/index.ts')
const current = async () => ours

const MOVE_TABLES = blocksOf('docs/reference/migration-tools.md', 'sql')[0]!.replace('FROM app', 'FROM PUBLIC')

async function connect(t: ExecutionContext, { createClient }: typeof ours, port: number) {
  const seata = await createClient({
    applicationId: 'shop',
    servers: [`127.0.0.1:${port}`],
    logger: silentLog,
    connectTimeout: PATIENCE_MS
  })
  t.teardown(seata.close)
  return seata
}

for (const [title, loadInstaller, loadMigrator, move] of [
  ['a database of 0.3.0', released, released],
  ['a database of 0.3.0 that gets the new SQL', released, current],
  ['a database of 0.3.0 whose tables move as the manual says', released, current, MOVE_TABLES],
  ['a new database', current, current]
] as const) {
  longAtTest(
    `${title}: each version ends the open transactions of the other`,
    async (t, database) => {
      const [theirs, installer, migrator] = await Promise.all([released(), loadInstaller(), loadMigrator()])
      const plain = database.pool()
      async function migrate({ atSql, fenceSql }: typeof ours) {
        for (const sql of [fenceSql(database.dialect), ...(await atSql(plain))]) await plain.query(sql)
      }
      async function start(version: typeof ours) {
        const seata = await connect(t, version, database.port)
        const pool = seata.at(plain)
        const note =
          (phase: string) =>
          (id: number, { client }: any) =>
            client.query(`INSERT INTO notes VALUES ('${id} ${phase}')`)
        const action = seata.tcc('note', {
          fence: pool,
          effects: 'local',
          prepare(_id: number) {},
          commit: note('commit'),
          rollback: note('rollback')
        })
        const work = (xid: string, id: number) =>
          seata.join(xid, () => note('at')(id, { client: pool }).then(() => action(id)))
        return { work, close: seata.close }
      }
      await database.sql('CREATE TABLE notes (note VARCHAR(20) PRIMARY KEY)')
      await migrate(installer)
      const { requests } = (await startClient(t, database.port)).transactions
      let service = await start(theirs)
      let id = 0
      for (const next of [ours, theirs]) {
        const xids = [await requests.begin('kept', 600_000), await requests.begin('undone', 600_000)]
        for (const xid of xids) await service.work(xid, id++)
        await service.close()
        if (move && next === ours) await database.sql(move)
        await migrate(migrator)
        service = await start(next)
        await requests.commit(xids[0]!)
        await requests.rollback(xids[1]!)
        await eventually(
          async () => (await database.app.inject('/api/v1/transactions')).json().items.length === 0,
          'phase two'
        )
      }
      const notes = (await database.sql('SELECT note FROM notes ORDER BY 1')).map(({ note }) => note)
      t.deepEqual(notes, ['0 at', '0 commit', '1 rollback', '2 at', '2 commit', '3 rollback'])
      t.is(await database.undoLogs(), 0)
      if (move) t.is((await database.sql('SELECT xid FROM seata.tcc_fence_log')).length, 4)
    },
    move ? 'postgres' : undefined
  )
}

longAtTest('0.3.0 still starts and writes when the new SQL covers join tables and cascades', async (t, database) => {
  await database.migrate(`CREATE TABLE tag (id INT PRIMARY KEY);
    CREATE TABLE link (tag INT NOT NULL UNIQUE, FOREIGN KEY (tag) REFERENCES tag (id) ON DELETE CASCADE)`)
  const plain = database.pool()
  const app = Fastify({ pluginTimeout: 0 })
  t.teardown(() => app.close())
  await app.register((await released()).default, {
    applicationId: 'shop',
    servers: [`127.0.0.1:${database.port}`],
    connectTimeout: PATIENCE_MS
  })
  const pool = app.seata.at(plain)
  app.get('/', { config: { transaction: true } }, (_, reply) =>
    pool.query('INSERT INTO tag VALUES (1)').then(() => reply.code(402).send())
  )
  t.deepEqual([(await app.inject('/')).statusCode, await database.sql('SELECT id FROM tag')], [402, []])
})

longAtTest(
  'on MySQL the triggers of 0.3.0 are reported and replaced, and then leave plain writes alone',
  async (t, database) => {
    const theirs = await released()
    const WRITE = 'UPDATE stock SET amount = amount + 1'
    const plain = database.pool(1)
    await database.sql('CREATE TABLE stock (id INT PRIMARY KEY, amount INT); INSERT INTO stock VALUES (1, 0)')
    for (const sql of await theirs.atSql(plain)) await plain.query(sql)
    const old = await connect(t, theirs, database.port)
    const pool = old.at(plain)
    await old.transaction({}, () => pool.query(WRITE))
    const [{ isMysql }] = await database.sql("SELECT VERSION() NOT LIKE '%MariaDB%' AS isMysql")
    const isReported = async () => (await database.service()).lines.some(({ text }) => text.includes('triggers of 0.3'))
    t.is(await isReported(), Boolean(isMysql))
    const check = (await runCommand(['at-check', database.url])).join('\n')
    t.is(/^WARNING .*triggers of 0\.3.* for `stock`,/m.test(check), Boolean(isMysql))

    const changes = () => ours.atSql(plain, undefined, { changedOnly: true })
    for (const sql of await changes()) await plain.query(sql)
    t.deepEqual([await isReported(), await changes()], [false, []])
    await old.transaction({}, () => pool.query(WRITE))
    await database.sql(WRITE)
    t.deepEqual(await database.sql('SELECT amount FROM stock'), [{ amount: 3 }])
  },
  'mysql'
)

longTest('the generated programs find the faults of 0.3.0', async (t) => {
  const run = await openBank(t, checkout(V0_3))
  for (const [cause, seed, fault] of [
    ['a statement after the end of its handler', 359, 'money stays reserved'],
    ['a dispatcher that retries', 130, 'at happened 2 times, not 1'],
    ['a step that is undone twice', 60, 'pooled happened -1 times, not 0'],
    ['work after the commit', 29, 'later work fails when it is committed'],
    ['mayFail', 370, 'a failed prepare was committed'],
    ['a nested transaction without await', 100, 'money does not add up when it is committed']
  ] as const)
    t.is((await run(generate(seed))).faults[0], fault, cause)
})
