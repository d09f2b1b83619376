// Transfers from PostgreSQL to MariaDB with automatic rollback, while each process is killed in each phase.
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { atSql } from '../../../../../plugin/client/index.ts'
import { runSql, startMariaDb, startPostgres } from '../../../../support/databases.ts'
import { temporaryDirectory } from '../../../../support/directory.ts'
import { eventually, realSleep } from '../../../../support/eventually.ts'
import { freeze } from '../../../../support/freeze.ts'
import { longTest } from '../../../../support/long-test.ts'
import { NodeProgram, ServerProcess } from '../../../../support/processes.ts'
import type { Transfer } from './service.ts'

const PHASES = ['open', 'committing', 'rolling-back'] as const
const CALLERS = 4
/** The load shares the first ten. Each probe has one of its own. */
const ACCOUNTS = 30
const RECOVERY_MS = 240_000

async function openBank(t: ExecutionContext, start: typeof startPostgres): Promise<string> {
  const server = await start()
  t.teardown(() => server.stop())
  const url = await server.createDatabase()
  await runSql(
    url,
    `CREATE TABLE account (id INT PRIMARY KEY, balance INT); CREATE TABLE entry (id INT PRIMARY KEY, account INT, amount INT);
     INSERT INTO account VALUES ${Array.from({ length: ACCOUNTS }, (_, id) => `(${id}, 0)`)}`
  )
  const pool: any = server.dialect === 'mysql' ? mysql.createPool(url) : new pg.Pool({ connectionString: url })
  for (const statement of await atSql(pool)) await pool.query(statement)
  await pool.end()
  return url
}

async function startProcesses(t: ExecutionContext, banks: string[]) {
  // The system chooses each port at the first start.
  const ports = { launcher: 0, payer: 0, payee: 0, coordinator: 0 }
  let httpPort = 0
  type Name = keyof typeof ports
  const running = {} as Record<Name, NodeProgram>
  const folder = temporaryDirectory(t)
  const originOf = (name: Name) => `http://127.0.0.1:${ports[name]}`

  async function start(name: Name): Promise<void> {
    if (name === 'coordinator') {
      const args = ['start', '--port', `${ports[name]}`, '--http-port', `${httpPort}`]
      const ready = await (running[name] = new ServerProcess(t, args, {}, folder)).ready()
      ports[name] = ready.port
      httpPort = ready.httpPort
      return
    }
    const own =
      name === 'launcher'
        ? { BANKS: `${originOf('payer')},${originOf('payee')}` }
        : { DATABASE_URL: banks[name === 'payer' ? 0 : 1] }
    const env = { NAME: name, PORT: `${ports[name]}`, COORDINATOR: `127.0.0.1:${ports.coordinator}`, ...own }
    running[name] = new NodeProgram(t, [join(import.meta.dirname, 'service.ts')], env)
    ports[name] = Number((await running[name].line(/http:\S+:(\d+)\n/))[1])
  }

  const names = Object.keys(ports) as Name[]
  for (const name of names.toReversed()) await start(name)
  const get = async (path: string): Promise<any> => (await fetch(`http://127.0.0.1:${httpPort}/api/v1/${path}`)).json()
  return { names, running, start, get, origin: originOf('launcher') }
}

async function killEach(t: ExecutionContext): Promise<void> {
  const banks = await Promise.all([openBank(t, startPostgres), openBank(t, startMariaDb)])
  const { names, running, start, get, origin } = await startProcesses(t, banks)
  const told: Record<'committed' | 'failed' | 'unknown', number[]> = { committed: [], failed: [], unknown: [] }
  let transfers = 0

  async function transfer(details: Omit<Transfer, 'id' | 'amount'>, id = transfers++): Promise<void> {
    const body = JSON.stringify({ ...details, id, amount: 1 + (id % 9) })
    const outcome = await fetch(origin, { method: 'POST', headers: { 'content-type': 'application/json' }, body })
      .then(async (answer) => {
        if ((await answer.text()).includes('SEATA_OUTCOME_UNKNOWN')) return 'unknown'
        return answer.ok ? 'committed' : 'failed'
      })
      .catch(() => 'unknown' as const)
    told[outcome].push(id)
    // Leaves the processor to the process that is starting.
    if (outcome !== 'committed' && !details.fails) await realSleep(100)
  }

  let isLoaded = true
  t.teardown(() => void (isLoaded = false))
  const load = Array.from({ length: CALLERS }, async () => {
    while (isLoaded) await transfer({ account: transfers % 10, fails: transfers % 3 === 0, isProbe: false })
  })
  const progress = (count = told.committed.length) =>
    eventually(() => told.committed.length >= count + 10, 'new transfers', RECOVERY_MS)

  let account = 10
  for (const name of names) {
    for (const phase of PHASES) {
      await progress()
      const id = transfers++
      const answered = transfer({ account: account++, fails: phase === 'rolling-back', isProbe: true }, id)
      const [, xid] = await running.launcher.line(new RegExp(`probe ${id} (\\S+)\n`))
      const stage = async () => (await get(`transactions/${encodeURIComponent(xid!)}`)).stage
      const release = () => running.launcher.child.kill('SIGUSR2')
      // A bank that stands still keeps phase two from ending.
      const frozen = running[name === 'payer' ? name : 'payee'].child
      if (phase !== 'open') {
        await freeze(frozen.pid!)
        release()
        await eventually(async () => (await stage()) !== 'open', 'the decision')
      }
      t.is(await stage(), phase, name)
      await running[name].kill('SIGKILL')
      frozen.kill('SIGCONT')
      if (phase === 'open') release()
      await start(name)
      await answered
    }
  }
  await progress()
  isLoaded = false
  await Promise.all(load)
  await eventually(async () => (await get('transactions')).items.length === 0, 'the last phase two', RECOVERY_MS)

  const ids: number[][] = []
  for (const url of banks) {
    const sum = 'SELECT COALESCE(SUM(amount), 0) FROM entry WHERE account = account.id'
    t.deepEqual(await runSql(url, `SELECT * FROM account WHERE balance <> (${sum})`), [])
    t.deepEqual(await runSql(url, 'SELECT xid FROM undo_log WHERE log_status = 0'), [])
    ids.push((await runSql(url, 'SELECT id FROM entry ORDER BY id')).map(({ id }) => id))
  }
  t.deepEqual(ids[0], ids[1])
  const known = ids[0]!.filter((id) => !told.unknown.includes(id))
  t.deepEqual(
    known,
    told.committed.toSorted((a, b) => a - b)
  )
  t.log(
    Object.entries(told)
      .map(([outcome, { length }]) => `${length} ${outcome}`)
      .join(', ')
  )
}

longTest(
  'each process is killed in each phase under load; every balance is the sum of the committed transfers',
  killEach
)
