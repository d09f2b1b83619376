// `npm run bench -- hot-row`: 64 callers of a real client change one row of MariaDB, and roll back every tenth transaction.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { findTool } from '../../interop/processes.ts'
import { buildJavaClient, Dialogue } from '../../java/java-client.ts'
import { namesOf, positive } from '../arguments.ts'
import { warmServer } from '../compare.ts'
import { javaVersion } from '../java-server/peer.ts'
import { describeMachine, sampleProcesses } from '../proc.ts'
import { writeResult } from '../results.ts'
import { DATA, makeDir, type Server, started, stop } from '../servers.ts'
import { SIDES } from '../sides.ts'
import { checkPublishable, warmUp } from '../warm-up.ts'
import { COORDINATORS, startRelay } from './coordinators.ts'
import { startInventory } from './inventory.ts'

const CALLERS = 64
/** The first part of a sale is counted separately, because load control has to notice the row (ms). */
const ONSET_MS = 5_000
const PERIOD_MS = 2_000
const RECONNECT_MS = 500

const LOCAL = {
  what: 'local transactions, as with `@Transactional`',
  hotPercent: 100,
  workMs: 0,
  autoCommit: false,
  isStuck: false
}
export const SALES = {
  local: LOCAL,
  auto: { ...LOCAL, what: 'statements that commit by themselves', autoCommit: true },
  work: { ...LOCAL, what: 'local transactions after 100 ms of work', workMs: 100 },
  none: { ...LOCAL, what: 'no conflicts', hotPercent: 0 },
  few: { ...LOCAL, what: '5 % want the row', hotPercent: 5 },
  some: { ...LOCAL, what: '30 % want the row', hotPercent: 30 },
  stuck: { ...LOCAL, what: '70 % want a row with a stuck holder', hotPercent: 70, autoCommit: true, isStuck: true }
}

export interface SaleResult {
  readonly side: string
  readonly what: string
  readonly seconds: number
  readonly commitsPerSecond: number
  readonly gaveUpPercent: number
  readonly gaveUpAtOnset: number
  /** Begins that load control has delayed. */
  readonly delayed: number
}

/** Talks to HotRow.java or node-callers.ts. */
class Callers extends Dialogue {
  commits = 0
  /** Each sale has a row and a name of its own. The rows below belong to single callers. */
  #row = CALLERS

  async start({ hotPercent, workMs, autoCommit, isStuck }: typeof LOCAL): Promise<void> {
    await this.#count(`start ${++this.#row} ${hotPercent} ${workMs} ${autoCommit} ${isStuck}`)
  }

  async during(ms: number) {
    await sleep(ms)
    return this.#count('count')
  }

  async stop(): Promise<void> {
    await this.#count('stop')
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
  await callers.start({ ...LOCAL, hotPercent: 1 })
  const result = await warmUp(`the client on ${name}`, maxSeconds, async () => {
    const [before, { transactions }, after] = [sample(), await callers.during(PERIOD_MS), sample()]
    const compilerSeconds = after.compilerSeconds - before.compilerSeconds
    return { transactions, cpuSeconds: after.cpuSeconds - before.cpuSeconds, compilerSeconds }
  })
  await callers.stop()
  return { name: `the client on ${name}`, ...result }
}

async function runSale(callers: Callers, servers: readonly Server[], sale: typeof LOCAL, seconds: number) {
  const delayedBefore = await delayedAt(servers)
  await callers.start(sale)
  const onset = await callers.during(ONSET_MS)
  const { committed, gaveUp, transactions } = await callers.during(1000 * seconds)
  await callers.stop()
  return {
    seconds,
    commitsPerSecond: Math.round(committed / seconds),
    gaveUpPercent: Math.round((1000 * gaveUp) / transactions) / 10,
    gaveUpAtOnset: onset.gaveUp,
    delayed: (await delayedAt(servers)) - delayedBefore
  }
}

export async function measureHotRow(args: string[]): Promise<void> {
  const { values } = parseArgs({
    args,
    options: {
      sides: { type: 'string', default: 'ours,two,seata,front' },
      only: { type: 'string', default: 'local,auto,work' },
      client: { type: 'string', default: 'java' },
      seconds: { type: 'string', default: '10' },
      'max-warmup': { type: 'string', default: '600' },
      publish: { type: 'boolean', default: false }
    }
  })
  const sides = namesOf(values.sides, COORDINATORS).map((name) => ({ name, what: COORDINATORS[name].what }))
  const only = namesOf(values.only, SALES).map((name) => SALES[name])
  const isJava = namesOf(values.client, { java: true, node: true })[0] === 'java'
  const [seconds, maxWarmup] = [positive(values.seconds), positive(values['max-warmup'])]
  const machine = { ...describeMachine(DATA), java: javaVersion() }
  if (values.publish && !isJava) throw new Error("--publish takes Java's client")
  if (values.publish) checkPublishable(machine.commit, [])

  const [command, ...program] = isJava
    ? [findTool('java'), '-cp', await buildJavaClient(makeDir(DATA, 'java')), 'HotRow']
    : [process.execPath, join(import.meta.dirname, 'node-callers.ts')]
  const inventory = await startInventory(makeDir(DATA, 'mariadb'), isJava)
  const relay = await startRelay()
  const warmUps: Awaited<ReturnType<typeof warmAll>>[] = []
  const sales: SaleResult[] = []
  let java: Server | undefined
  const startSeata = async () => {
    if (java) return java
    java = await SIDES['seata-file']().start()
    warmUps.push(await warmServer(java, 'at', maxWarmup))
    return java
  }
  let callers: Callers | undefined
  let servers: Server[] = []
  for (const { name } of sides) {
    const earlier = servers
    servers = await COORDINATORS[name].start(startSeata)
    relay.use(servers)
    for (const server of earlier) await server.stop()
    await sleep(RECONNECT_MS)
    callers ??= new Callers(command!, [...program, relay.addresses.join(';'), inventory.url, String(CALLERS)])
    started.add(callers.child.pid!)
    warmUps.push(await warmAll(name, callers, servers, maxWarmup))
    if (values.publish) checkPublishable(machine.commit, warmUps)
    for (const sale of only) {
      sales.push({ side: name, what: sale.what, ...(await runSale(callers, servers, sale, seconds)) })
      await inventory.check(callers.commits)
      console.log(JSON.stringify(sales.at(-1)))
    }
  }
  await stop(callers!.child, 'SIGKILL')
  for (const one of [...servers, inventory]) await one.stop()
  const head = { part: 'hot-row', date: new Date().toISOString(), machine, sides }
  writeResult({ ...head, result: { warmUps, sales } }, values.publish ? undefined : DATA)
}
