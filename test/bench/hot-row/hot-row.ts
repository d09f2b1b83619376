// `npm run bench -- hot-row`: 64 callers of a real client change one row of MariaDB, and roll back every tenth transaction.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { findTool } from '../../interop/processes.ts'
import { Dialogue } from '../../java/java-client.ts'
import { buildWithFastParser } from '../../java/sql-parser.ts'
import { namesOf, positive } from '../arguments.ts'
import { warmServer } from '../compare.ts'
import { describeSetup } from '../peer-side.ts'
import { sampleProcesses } from '../proc.ts'
import { writeResult } from '../results.ts'
import { DATA, makeDir, type Server, started, stop } from '../servers.ts'
import { SIDES } from '../sides.ts'
import { checkPublishable, warmUp } from '../warm-up.ts'
import { COORDINATORS, LIMITED, SEARCHED, startRelay } from './coordinators.ts'
import { startInventory } from './inventory.ts'

const CALLERS = 64
const PERIOD_MS = 2_000
const RECONNECT_MS = 500

const LOCAL = {
  what: 'local transactions, as with `@Transactional`',
  name: LIMITED,
  hotPercent: 100,
  workMs: 0,
  autoCommit: false,
  isStuck: false
}
const SEARCH = { ...LOCAL, name: SEARCHED, what: 'local transactions, automatic limit' }
export const SALES = {
  local: LOCAL,
  search: SEARCH,
  auto: { ...LOCAL, what: 'autocommit statements', autoCommit: true },
  work: { ...LOCAL, what: 'local transactions after 100 ms of work', workMs: 100 },
  none: { ...SEARCH, what: 'no conflicts', hotPercent: 0 },
  few: { ...SEARCH, what: '5 % want the row', hotPercent: 5 },
  some: { ...SEARCH, what: '30 % want the row', hotPercent: 30 },
  stuck: { ...SEARCH, what: '70 % want a row with a stuck holder', hotPercent: 70, autoCommit: true, isStuck: true }
}

type Client = 'java' | 'node'

/** The sales that confirm the targets. Seata comes late, because the clients still get faster. */
const PLAN: Record<keyof typeof COORDINATORS, Partial<Record<Client, string>>> = {
  ours: { java: 'search,work,auto,local', node: 'local' },
  two: { java: 'local' },
  split: {},
  seata: { java: 'work,auto,local', node: 'local' },
  front: { java: 'local' },
  fronts: {},
  queue: {}
}

export interface SaleResult {
  readonly client: Client
  readonly side: string
  readonly what: string
  readonly seconds: number
  readonly commitsPerSecond: number
  readonly gaveUpPercent: number
  /** Begins that load control has delayed. */
  readonly delayed: number
  /** The same sale under a name without load control. */
  readonly without?: Pick<SaleResult, 'commitsPerSecond' | 'gaveUpPercent'>
}

/** Talks to HotRow.java or node-callers.ts. */
class Callers extends Dialogue {
  commits = 0
  /** Each sale has a row and a name of its own. The rows below belong to single callers. */
  #row = CALLERS

  async start({ hotPercent, workMs, autoCommit, isStuck, name }: typeof LOCAL): Promise<void> {
    const row = ++this.#row
    await this.#count(`start ${name}(${row}) ${row} ${hotPercent} ${workMs} ${autoCommit} ${isStuck}`)
  }

  async during(ms: number) {
    await sleep(ms)
    return this.#count('count')
  }

  stop() {
    return this.#count('stop')
  }

  async #count(command: string) {
    const [committed = 0, rolledBack = 0, gaveUp = 0] = (await this.ask(command)).split(' ').map(Number)
    this.commits += committed
    return { committed, gaveUp, transactions: committed + rolledBack + gaveUp }
  }
}

async function delayedAt(servers: readonly Server[]): Promise<number> {
  let sum = 0
  for (const port of servers.flatMap(({ healthPorts }) => healthPorts)) {
    const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()
    for (const [, count] of page.matchAll(/^seata_hot_row_wait_seconds_count\S* (\d+)/gm)) sum += Number(count)
  }
  return sum
}

/** Warms the client and the servers together, with commits, rollbacks and a few conflicts. */
async function warmAll(name: string, callers: Callers, servers: readonly Server[], maxSeconds: number) {
  const sample = () => sampleProcesses([callers.child.pid!, ...servers.flatMap(({ pids }) => pids)])!
  await callers.start({ ...LOCAL, name: 'warm', hotPercent: 1 })
  const result = await warmUp(name, maxSeconds, async () => {
    const [before, { transactions }, after] = [sample(), await callers.during(PERIOD_MS), sample()]
    const compilerSeconds = after.compilerSeconds - before.compilerSeconds
    return { transactions, cpuSeconds: after.cpuSeconds - before.cpuSeconds, compilerSeconds }
  })
  await callers.stop()
  return { name, ...result }
}

async function runSale(callers: Callers, servers: readonly Server[], sale: typeof LOCAL, seconds: number) {
  const delayedBefore = await delayedAt(servers)
  await callers.start(sale)
  const { committed, gaveUp, transactions } = await callers.during(1000 * seconds)
  // Those who still wait may give up too.
  const rest = await callers.stop()
  return {
    seconds,
    commitsPerSecond: Math.round((10 * committed) / seconds) / 10,
    gaveUpPercent: Math.round((1000 * (gaveUp + rest.gaveUp)) / (transactions + rest.transactions)) / 10,
    delayed: (await delayedAt(servers)) - delayedBefore
  }
}

/** Each client has its own database. Its callers start later, because they need a coordinator. */
async function prepare(client: Client, addresses: readonly string[]) {
  const [command, ...program] =
    client === 'java'
      ? [findTool('java'), '-cp', await buildWithFastParser(makeDir(DATA, 'java')), 'HotRow']
      : [process.execPath, join(import.meta.dirname, 'node-callers.ts')]
  const inventory = await startInventory(makeDir(DATA, 'mariadb'), client === 'java')
  const start = () => {
    const callers = new Callers(command!, [...program, addresses.join(';'), inventory.url, String(CALLERS)])
    started.add(callers.child.pid!)
    return callers
  }
  return { client, inventory, start, callers: null as Callers | null }
}

function readOptions(args: string[]) {
  const { values } = parseArgs({
    args,
    options: {
      sides: { type: 'string', default: Object.keys(PLAN).join() },
      only: { type: 'string' },
      client: { type: 'string', default: 'java,node' },
      seconds: { type: 'string', default: '15' },
      'max-warmup': { type: 'string', default: '600' },
      publish: { type: 'boolean', default: false }
    }
  })
  const salesIn = (list?: string) => (list ? namesOf(list, SALES).map((name) => SALES[name]) : [])
  const only = salesIn(values.only)
  return {
    sides: namesOf(values.sides, COORDINATORS),
    clients: namesOf(values.client, { java: true, node: true }),
    salesOf: (side: keyof typeof PLAN, client: Client) => (only.length > 0 ? only : salesIn(PLAN[side][client])),
    seconds: positive(values.seconds),
    maxWarmup: positive(values['max-warmup']),
    publish: values.publish
  }
}

export async function measureHotRow(args: string[]): Promise<void> {
  const o = readOptions(args)
  const machine = describeSetup()
  if (o.publish) checkPublishable(machine.commit, [])
  const relay = await startRelay()
  const shops = await Promise.all(o.clients.map((client) => prepare(client, relay.addresses)))
  const warmUps: Awaited<ReturnType<typeof warmAll>>[] = []
  const sales: SaleResult[] = []
  const sides: { name: string; what: string }[] = []
  let java: Server | undefined
  const startSeata = async () => {
    if (java) return java
    java = await SIDES['seata-file']().start()
    warmUps.push(await warmServer(java, 'at', o.maxWarmup))
    return java
  }
  let servers: Server[] = []
  for (const side of o.sides) {
    const busy = shops.filter(({ client }) => o.salesOf(side, client).length > 0)
    if (busy.length === 0) continue
    console.log(`${side}, after ${Math.round(process.uptime())} s`)
    const earlier = servers
    servers = await COORDINATORS[side].start(startSeata)
    relay.use(servers)
    for (const server of earlier) await server.stop()
    await sleep(RECONNECT_MS)
    for (const shop of busy) {
      const { client, inventory } = shop
      const isCold = shop === busy[0] || !shop.callers
      const callers = (shop.callers ??= shop.start())
      if (isCold) warmUps.push(await warmAll(`${client} on ${side}`, callers, servers, o.maxWarmup))
      if (o.publish) checkPublishable(machine.commit, warmUps)
      for (const sale of o.salesOf(side, client)) {
        const run = (name = sale.name) => runSale(callers, servers, { ...sale, name }, o.seconds)
        // Load control cannot help if only some want the row, and must do no harm then.
        const other = sale.hotPercent === 100 ? {} : { without: await run('other') }
        sales.push({ client, side, what: sale.what, ...(await run()), ...other })
        await inventory.check(callers.commits)
        console.log(JSON.stringify(sales.at(-1)))
      }
    }
    // After each side, so that a run that is cut short keeps what it has measured.
    sides.push({ name: side, what: COORDINATORS[side].what })
    const head = { part: 'hot-row', date: new Date().toISOString(), machine, sides }
    writeResult({ ...head, result: { warmUps, sales } }, o.publish ? undefined : DATA)
  }
  for (const { callers } of shops) if (callers) await stop(callers.child, 'SIGKILL')
  for (const one of [...servers, ...shops.map(({ inventory }) => inventory)]) await one.stop()
}
