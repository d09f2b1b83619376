// `npm run bench -- clients`: the client for Node and Seata's Java client run the same transactions on one coordinator, in turn.
import { copyFileSync, mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { findTool } from '../../interop/processes.ts'
import { buildJavaClient, Dialogue } from '../../java/java-client.ts'
import { buildClientPackage } from '../../package/client-package.ts'
import { describeMachine, sampleProcesses } from '../proc.ts'
import { makeDir, ours, started, stop } from '../servers.ts'
import { WORKLOADS } from '../workloads.ts'
import { type Stock, startInventory } from './inventory.ts'

const DATA = join(import.meta.dirname, '../data')
/** With their default numbers of callers. That of `deduct` is the one in Seata's published scenario. */
const CALLERS: Readonly<Record<string, string>> = { empty: '64', tcc: '64', deduct: '32' }
const SUPPORTED = Object.keys(CALLERS)

interface Round {
  readonly perSecond: number
  readonly cpuMicros: number
  readonly databaseMicros: number
}

function readOptions(args: string[]) {
  const option = (value: string) => ({ type: 'string', default: value }) as const
  const numbers = {
    callers: { type: 'string' } as const,
    rounds: option('5'),
    seconds: option('5'),
    'first-warmup': option('20')
  }
  const { values } = parseArgs({
    args,
    options: { ...numbers, only: option(SUPPORTED.join()), 'peer-jvm': option('') }
  })
  const workloads = values.only.split(',')
  if (!workloads.every((name) => SUPPORTED.includes(name))) throw new Error(`--only takes ${SUPPORTED.join(', ')}`)
  for (const name of Object.keys(numbers) as (keyof typeof numbers)[])
    if (!(Number(values[name] ?? 1) > 0)) throw new Error(`--${name} takes a positive number`)
  return { ...values, workloads, jvm: values['peer-jvm'].split(' ').filter(Boolean) }
}

/** Rejects if a transaction fails, or if a branch gets no phase two. */
async function runRound(client: Dialogue, seconds: number, branches: number, stock?: Stock): Promise<Round> {
  const cpu = (pid?: number) => (pid ? sampleProcesses([pid])!.cpuSeconds : 0)
  const [cpuBefore, databaseBefore, start] = [cpu(client.child.pid), cpu(stock?.pid), performance.now()]
  const [committed = 0, failed, phaseTwo] = (await client.ask(String(seconds * 1000))).split(' ').map(Number)
  const perSecond = (committed * 1000) / (performance.now() - start)
  if (failed !== 0 || (!stock && phaseTwo !== committed * branches))
    throw new Error(`${committed} transactions committed, ${failed} failed, and ${phaseTwo} branches were called`)
  await stock?.settle(committed)
  return {
    perSecond,
    cpuMicros: ((cpu(client.child.pid) - cpuBefore) * 1e6) / committed,
    databaseMicros: ((cpu(stock?.pid) - databaseBefore) * 1e6) / committed
  }
}

/** The median, and the range. */
export function spread(values: number[], digits = 0): string {
  const sorted = values.toSorted((a, b) => a - b).map((value) => value.toFixed(digits))
  return `${sorted[sorted.length >> 1]} (${sorted[0]} to ${sorted.at(-1)})`
}

/** Resolves with whether there was no error. */
export async function compareClients(args: string[]): Promise<boolean> {
  try {
    await compare(readOptions(args))
    return true
  } catch (error) {
    console.error((error as Error).message)
    return false
  }
}

async function compare(options: ReturnType<typeof readOptions>): Promise<void> {
  mkdirSync(DATA, { recursive: true })
  const classPath = await buildJavaClient(makeDir(DATA, 'java'))
  const built = makeDir(DATA, 'client')
  buildClientPackage(built)
  symlinkSync(join(import.meta.dirname, '../../../node_modules'), join(built, 'node_modules'))
  copyFileSync(join(import.meta.dirname, 'load.js'), join(built, 'load.js'))
  const { cores, cpu, node, loadAverage } = describeMachine(DATA)
  console.log(`${cores} cores (${cpu}), node ${node}, load average ${loadAverage.toFixed(1)} before the start`)

  for (const name of options.workloads) {
    const { what, branches, hot } = WORKLOADS[name]!
    const callers = options.callers ?? CALLERS[name]!
    console.log(`\n${name}: ${what}; ${callers} callers, ${options.rounds} rounds of ${options.seconds} s`)
    const server = await ours(DATA).start()
    const inventory = name === 'deduct' ? await startInventory(makeDir(DATA, 'mariadb'), hot) : undefined
    const stocks = [inventory?.node, inventory?.java]
    const common = [`${server.host}:${server.port}`, callers, String(branches)]
    const [forNode, forJava] = stocks.map((stock) => (stock ? [...common, stock.url, String(hot)] : common))
    const sides = Object.entries({
      Node: new Dialogue(process.execPath, [join(built, 'load.js'), ...forNode!]),
      Java: new Dialogue(findTool('java'), [...options.jvm, '-cp', classPath, 'Load', ...forJava!])
    }).map(([name, client], i) => ({ name, client, stock: stocks[i], rounds: [] as Round[] }))
    for (const { client } of sides) started.add(client.child.pid!)
    for (const { client, stock } of sides) await runRound(client, Number(options['first-warmup']), branches, stock)
    for (let round = 0; round < Number(options.rounds); round++) {
      for (const { client, rounds, stock } of round % 2 === 0 ? sides : sides.toReversed())
        rounds.push(await runRound(client, Number(options.seconds), branches, stock))
    }

    const memory = sides.map(({ client }) => sampleProcesses([client.child.pid!])!.peakMb)
    for (const [i, { name, rounds }] of sides.entries()) {
      const speed = spread(rounds.map(({ perSecond }) => perSecond))
      const cost = spread(rounds.map(({ cpuMicros }) => cpuMicros))
      console.log(`  ${name}: ${speed} tx/s, ${cost} µs of CPU per transaction, at most ${memory[i]!.toFixed(0)} MB`)
      if (inventory) console.log(`    and ${spread(rounds.map(({ databaseMicros }) => databaseMicros))} µs in MariaDB`)
    }
    const ratios = sides[0]!.rounds.map(({ perSecond }, i) => perSecond / sides[1]!.rounds[i]!.perSecond)
    console.log(
      `  Node / Java: ${spread(ratios, 2)} of the tx/s, ${(memory[0]! / memory[1]!).toFixed(2)} of the memory`
    )
    for (const { client } of sides) await stop(client.child, 'SIGKILL')
    await server.stop()
    await inventory?.stop()
  }
}
