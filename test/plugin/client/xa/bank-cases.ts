// Two peers move money between two ledgers beside plain writers, while they and the database are killed.
import { once } from 'node:events'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { runCommand } from '../../../support/command.ts'
import { eventually, realSleep } from '../../../support/eventually.ts'
import { longTest } from '../../../support/long-test.ts'
import { NodeProgram } from '../../../support/processes.ts'
import { runs } from '../../../support/runs.ts'
import { type Product, runSql, SqlServer } from '../../../support/sql-server.ts'
import { random } from '../../../tc-core/core/random.ts'
import { PREPARED } from './harness.ts'

const RECOVERY_MS = 240_000
const SCHEMA = `CREATE TABLE account (id INT PRIMARY KEY, version INT DEFAULT 0); INSERT INTO account (id) VALUES (0), (1), (2), (3), (4);
  CREATE TABLE entry (place SERIAL PRIMARY KEY, id INT, account INT, amount INT, balance INT); CREATE INDEX of_account ON entry (account)`

async function bank(t: ExecutionContext, product: Product, hasBouncer = false): Promise<void> {
  const server = await SqlServer.launch(product, {
    settings: product === 'MySQL' ? [] : ['--max-prepared-transactions=100']
  })
  t.teardown(server.stop)
  const ledgers = [await server.createDatabase(), await server.createDatabase()]
  for (const url of ledgers) {
    await runSql(url, SCHEMA)
    await runCommand(['migrate', url, '--mode', 'xa'])
  }
  const port = hasBouncer ? await server.bouncer() : server.port
  const env = {
    STORE: await server.createDatabase(),
    LEDGERS: String(ledgers).replaceAll(`:${server.port}/`, `:${port}/`)
  }
  async function start() {
    const program = new NodeProgram(t, [join(import.meta.dirname, 'bank-service.ts')], env)
    return { program, origin: (await program.line(/(http:\S+)\n/))[1]! }
  }
  const replicas = await Promise.all([start(), start()])

  const { below, pick } = random(1)
  const told: { path: string; outcome: string }[] = []
  async function send(path: string, details: object, { origin } = pick(replicas)): Promise<void> {
    const request = { path, outcome: 'unknown' }
    const body = JSON.stringify({
      id: told.push(request) - 1,
      ledger: below(2),
      account: below(4),
      amount: below(100) - 50,
      ...details
    })
    try {
      const answer = await fetch(`${origin}/${path}`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body
      })
      const text = await answer.text()
      if (answer.ok) request.outcome = 'committed'
      else if (path === 'transfer' && !text.includes('OUTCOME_UNKNOWN')) request.outcome = 'failed'
    } catch {}
    // Leaves the processor to whatever is starting.
    if (request.outcome !== 'committed') await realSleep(100)
  }
  let isLoaded = true
  t.teardown(() => void (isLoaded = false))
  const load = ['book', 'book', 'transfer', 'transfer', 'transfer', 'transfer'].map(async (path) => {
    while (isLoaded) await send(path, { fails: below(4) === 0 })
  })
  const transfers = () => told.filter(({ path, outcome }) => path === 'transfer' && outcome === 'committed').length
  const progress = (count = transfers()) => eventually(() => transfers() > count + 15, 'new transfers', RECOVERY_MS)

  for (let round = 0; round < runs(1, 4); round++) {
    await progress()
    const victim = replicas.shift()!
    let isDead = false
    void once(victim.program.child, 'exit').then(() => (isDead = true))
    replicas.push(victim)
    if (round % 2) await victim.program.kill('SIGKILL')
    while (!isDead) await send('transfer', { account: 4, amount: 0, diesPrepared: true }, victim)
    replicas.pop()
    if (round === 0) await server.kill().then(() => server.start())
    await progress()
    replicas.push(await start())
  }
  isLoaded = false
  await Promise.all(load)
  await eventually(async () => (await server.sql(PREPARED[server.dialect])).length === 0, 'phase two', RECOVERY_MS)

  const entries = await Promise.all(ledgers.map((url) => runSql(url, 'SELECT * FROM entry ORDER BY place')))
  for (const ledger of entries) {
    const sums = [0, 0, 0, 0, 0]
    t.deepEqual(
      ledger.filter(({ account, amount, balance }) => (sums[account] += amount) !== balance),
      []
    )
  }
  const booked = Map.groupBy(entries.flat(), ({ id }) => id)
  const wrong = told.filter(({ path, outcome }, id) => {
    const count = booked.get(id)?.length
    return count ? outcome === 'failed' || count !== (path === 'transfer' ? 2 : 1) : outcome === 'committed'
  })
  t.deepEqual(wrong, [])
  t.log(`${told.length} requests, ${booked.size} booked, of them ${transfers()} confirmed transfers`)
}

const TITLE = 'a bank with a ledger stays exact through kills'
longTest(`PostgreSQL: ${TITLE}`, (t) => bank(t, 'PostgreSQL'))
test.serial(`PgBouncer: ${TITLE}`, (t) => bank(t, 'PostgreSQL', true))
if (process.env.MYSQLD) test.serial(`MySQL: ${TITLE}`, (t) => bank(t, 'MySQL'))
