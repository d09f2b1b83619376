// This client ends the branches that each release has left in a database. The last release also ends ours.
import type { ExecutionContext } from 'ava'
import * as ours from '../../plugin/client/index.ts'
import { blocksOf } from '../docs/markdown.ts'
import { longAtTest } from '../plugin/client/at/harness.ts'
import { runCommand } from '../support/command.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { silentLog } from '../support/log.ts'
import { startClient } from '../support/node-client.ts'
import { LAST, moduleOf, RELEASES, storedSince } from './released.ts'

const V0_3 = RELEASES['0.3.0']
/** @param commit undefined for this version */
const clientOf = async (commit?: string) => (commit ? moduleOf<typeof ours>(commit, 'plugin/client/index.ts') : ours)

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

interface Upgrade {
  readonly title: string
  /** The release that begins the transactions. */
  readonly from: string
  /** The release whose SQL is applied at first, and the one whose SQL is applied at the upgrade. Default: this version. */
  readonly installedBy?: string
  readonly migratedBy?: string
  readonly move?: string
}

const UPGRADES: readonly Upgrade[] = [
  ...storedSince('0.3.0').flatMap(([version, from]) => [
    { title: `a database of ${version}`, from, installedBy: from, migratedBy: from },
    { title: `a database of ${version} that gets the new SQL`, from, installedBy: from }
  ]),
  {
    title: 'a database of 0.3.0 whose tables move as the manual says',
    from: V0_3,
    installedBy: V0_3,
    move: MOVE_TABLES
  },
  { title: 'a new database', from: LAST }
]

for (const { title, from, installedBy, migratedBy, move } of UPGRADES) {
  longAtTest(
    `${title}: open transactions end after a change of the version`,
    async (t, database) => {
      const [theirs, installer, migrator] = [
        await clientOf(from),
        await clientOf(installedBy),
        await clientOf(migratedBy)
      ]
      const successors = from === LAST ? [ours, theirs] : [ours]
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
      for (const next of successors) {
        const xids = [await requests.begin('kept', 600_000), await requests.begin('undone', 600_000)]
        for (const xid of xids) await service.work(xid, id++)
        await service.close()
        if (move) await database.sql(move)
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
      t.deepEqual(
        notes,
        successors.flatMap((_, n) => [`${2 * n} at`, `${2 * n} commit`, `${2 * n + 1} rollback`])
      )
      t.is(await database.undoLogs(), 0)
      if (move) t.is((await database.sql('SELECT xid FROM seata.tcc_fence_log')).length, 2)
    },
    move ? 'postgres' : undefined
  )
}

longAtTest(
  'on MySQL the triggers of 0.3.0 are reported and replaced, and then leave plain writes alone',
  async (t, database) => {
    const theirs = await clientOf(V0_3)
    const WRITE = 'UPDATE stock SET amount = amount + 1'
    const plain = database.pool(1)
    await database.sql('CREATE TABLE stock (id INT PRIMARY KEY, amount INT); INSERT INTO stock VALUES (1, 0)')
    for (const sql of await theirs.atSql(plain)) await plain.query(sql)
    const seata = await connect(t, ours, database.port)
    const pool = seata.at(plain)
    await seata.transaction({}, () => pool.query(WRITE))
    const [{ isMysql }] = await database.sql("SELECT VERSION() NOT LIKE '%MariaDB%' AS isMysql")
    const isReported = async () => (await database.service()).lines.some(({ text }) => text.includes('triggers of 0.3'))
    t.is(await isReported(), Boolean(isMysql))
    const check = (await runCommand(['at-check', database.url])).join('\n')
    t.is(/^WARNING .*triggers of 0\.3.* for `stock`,/m.test(check), Boolean(isMysql))

    const changes = () => ours.atSql(plain, undefined, { changedOnly: true })
    for (const sql of await changes()) await plain.query(sql)
    t.deepEqual([await isReported(), await changes()], [false, []])
    await seata.transaction({}, () => pool.query(WRITE))
    await database.sql(WRITE)
    t.deepEqual(await database.sql('SELECT amount FROM stock'), [{ amount: 3 }])
  },
  'mysql'
)
