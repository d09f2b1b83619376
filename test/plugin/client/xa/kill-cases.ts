// Orders over three services, while each service, each of two peers and the database are killed at generated moments.

import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { runCommand } from '../../../support/command.ts'
import { eventually, realSleep } from '../../../support/eventually.ts'
import { longTest } from '../../../support/long-test.ts'
import { freePort } from '../../../support/ports.ts'
import { NodeProgram, ServerProcess } from '../../../support/processes.ts'
import { type Product, runSql, SqlServer } from '../../../support/sql-server.ts'
import { random } from '../../../tc-core/core/random.ts'
import { PREPARED } from './harness.ts'

const SEED = Number(process.env.SEED ?? 1)
const ROUNDS = Number(process.env.ROUNDS ?? 2)
const RECOVERY_MS = 240_000
const NAMES = ['order', 'stock', 'account']

interface Victim {
  readonly target: { pid: number; signal: string }
  /** Waits for its end first. */
  restart(): Promise<void>
}

async function restartable(start: () => Promise<NodeProgram>): Promise<Victim> {
  let program = await start()
  return {
    get target() {
      return { pid: program.child.pid!, signal: 'SIGKILL' }
    },
    async restart() {
      await program.exited
      program = await start()
    }
  }
}

const post = (url: string, body: object) =>
  fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })

async function shop(t: ExecutionContext, product: Product): Promise<void> {
  const settings = product === 'MySQL' ? [] : ['--max-prepared-transactions=100', '--max-connections=200']
  const server = await SqlServer.launch(product, { settings })
  t.teardown(server.stop)
  const store = await (await SqlServer.start(t, 'PostgreSQL')).createDatabase()
  const peers = await Promise.all([1, 2].map(async () => ({ port: await freePort(), http: await freePort() })))
  const services = await Promise.all(
    NAMES.map(async (name) => ({ name, port: await freePort(), database: await server.createDatabase() }))
  )
  const origins = services.map(({ port }) => `http://127.0.0.1:${port}`)
  const servers = peers.map(({ port }) => `127.0.0.1:${port}`)

  const victims: Victim[] = []
  for (const { port, http } of peers) {
    const flags = ['--peers', '--kv', store, '--host', '127.0.0.1', '--port', `${port}`, '--http-port', `${http}`]
    const start = async () => {
      const peer = new ServerProcess(t, ['start', ...flags], { SEATA_OPEN: 'all' })
      await peer.ready()
      return peer
    }
    victims.push(await restartable(start))
  }
  for (const [index, service] of services.entries()) {
    await runSql(service.database, 'CREATE TABLE orders (id INT PRIMARY KEY)')
    await runCommand(['migrate', service.database, '--mode', 'xa'])
    const options = JSON.stringify({ ...service, servers, callees: index === 0 ? origins.slice(1) : [] })
    const start = async () => {
      const program = new NodeProgram(t, [join(import.meta.dirname, 'order-service.ts'), options])
      await program.line(/http:\S+\n/)
      return program
    }
    victims.push(await restartable(start))
  }
  victims.push({
    get target() {
      return { pid: server.pid, signal: server.dialect === 'postgres' ? 'SIGQUIT' : 'SIGKILL' }
    },
    restart: () => server.kill().then(() => server.start())
  })

  const { below, pick } = random(SEED)
  const orders: { id: number; calls: number; status: number }[] = []
  const sometimes = () => (below(5) === 0 ? pick(NAMES) : undefined)
  let isLoaded = true
  t.teardown(() => void (isLoaded = false))
  const load = Array.from({ length: 6 }, async () => {
    while (isLoaded) {
      const order = { id: orders.length, calls: pick([0, 2, 2]), status: 0 }
      orders.push(order)
      const answer = await post(origins[0]!, { ...order, stumbles: sometimes(), refuses: sometimes() }).catch(() => {})
      const text = await answer?.text().catch(() => undefined)
      if (text !== undefined && !text.includes('OUTCOME_UNKNOWN')) order.status = answer!.status
      // Leaves the processor to whatever is starting.
      if (order.status !== 200 && !text?.includes('refused')) await realSleep(100)
    }
  })
  const confirmed = () => orders.filter(({ calls, status }) => calls > 0 && status === 200).length
  const progress = (count = confirmed()) => eventually(() => confirmed() > count + 15, 'new orders', RECOVERY_MS)

  for (let round = 0; round < ROUNDS; round++)
    for (const victim of victims) {
      await progress()
      await post(`${pick(origins)}/kill`, { ...victim.target, writes: below(60) }).catch(() => {})
      await victim.restart()
    }
  await progress()
  isLoaded = false
  await Promise.all(load)
  const list = `http://127.0.0.1:${peers[0]!.http}/api/v1/transactions`
  const open = async () => ((await (await fetch(list)).json()) as { items?: unknown[] }).items
  await eventually(async () => (await open())?.length === 0, 'the end of all transactions', RECOVERY_MS)
  await eventually(async () => (await server.sql(PREPARED[server.dialect])).length === 0, 'phase two', RECOVERY_MS)

  const rows = await Promise.all(services.map(({ database }) => runSql(database, 'SELECT id FROM orders')))
  const stored = Map.groupBy(rows.flat(), ({ id }) => id)
  const wrong = orders.filter(({ id, calls, status }) => {
    const count = stored.get(id)?.length
    return count ? count !== calls + 1 || (status !== 200 && status !== 0) : status === 200
  })
  t.deepEqual(wrong, [])
  t.log(`seed ${SEED}: ${ROUNDS * victims.length} kills, ${orders.length} orders, ${stored.size} stored`)
}

const TITLE = 'an order is whole and as its buyer was told, whichever process is killed'
longTest(`PostgreSQL: ${TITLE}`, (t) => shop(t, 'PostgreSQL'))
if (process.env.MYSQLD) longTest(`MySQL: ${TITLE}`, (t) => shop(t, 'MySQL'))
