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

const DATA = join(import.meta.dirname, '../data')
/** The others need AT. */
const SUPPORTED = ['empty', 'tcc']

interface Round {
  readonly perSecond: number
  readonly cpuMicros: number
}

function readOptions(args: string[]) {
  const option = (value: string) => ({ type: 'string', default: value }) as const
  const numbers = { callers: option('64'), rounds: option('5'), seconds: option('5'), 'first-warmup': option('20') }
  const { values } = parseArgs({
    args,
    options: { ...numbers, only: option(SUPPORTED.join()), 'peer-jvm': option('') }
  })
  const workloads = values.only.split(',')
  if (!workloads.every((name) => SUPPORTED.includes(name))) throw new Error(`--only takes ${SUPPORTED.join(' and ')}`)
  for (const name of Object.keys(numbers) as (keyof typeof numbers)[])
    if (!(Number(values[name]) > 0)) throw new Error(`--${name} takes a positive number`)
  return { ...values, workloads, jvm: values['peer-jvm'].split(' ').filter(Boolean) }
}

/** Rejects if a transaction fails, or if a branch gets no phase two. */
async function runRound(client: Dialogue, seconds: number, branches: number): Promise<Round> {
  const cpu = () => sampleProcesses([client.child.pid!])!.cpuSeconds
  const [cpuBefore, start] = [cpu(), performance.now()]
  const [committed = 0, failed, phaseTwo] = (await client.ask(String(seconds * 1000))).split(' ').map(Number)
  if (failed !== 0 || phaseTwo !== committed * branches)
    throw new Error(`${committed} transactions committed, ${failed} failed, and ${phaseTwo} branches were called`)
  return {
    perSecond: (committed * 1000) / (performance.now() - start),
    cpuMicros: ((cpu() - cpuBefore) * 1e6) / committed
  }
}

/** The median, and the range. */
function spread(values: number[], digits = 0): string {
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
    const { what, branches } = WORKLOADS[name]!
    console.log(`\n${name}: ${what}; ${options.callers} callers, ${options.rounds} rounds of ${options.seconds} s`)
    const server = await ours(DATA).start()
    const common = [`${server.host}:${server.port}`, options.callers, String(branches)]
    const sides = Object.entries({
      Node: new Dialogue(process.execPath, [join(built, 'load.js'), ...common]),
      Java: new Dialogue(findTool('java'), [...options.jvm, '-cp', classPath, 'Load', ...common])
    }).map(([name, client]) => ({ name, client, rounds: [] as Round[] }))
    for (const { client } of sides) started.add(client.child.pid!)
    for (const { client } of sides) await runRound(client, Number(options['first-warmup']), branches)
    for (let round = 0; round < Number(options.rounds); round++) {
      for (const { client, rounds } of round % 2 === 0 ? sides : sides.toReversed())
        rounds.push(await runRound(client, Number(options.seconds), branches))
    }

    const memory = sides.map(({ client }) => sampleProcesses([client.child.pid!])!.peakMb)
    for (const [i, { name, rounds }] of sides.entries()) {
      const speed = spread(rounds.map(({ perSecond }) => perSecond))
      const cost = spread(rounds.map(({ cpuMicros }) => cpuMicros))
      console.log(`  ${name}: ${speed} tx/s, ${cost} µs of CPU per transaction, at most ${memory[i]!.toFixed(0)} MB`)
    }
    const ratios = sides[0]!.rounds.map(({ perSecond }, i) => perSecond / sides[1]!.rounds[i]!.perSecond)
    console.log(
      `  Node / Java: ${spread(ratios, 2)} of the tx/s, ${(memory[0]! / memory[1]!).toFixed(2)} of the memory`
    )
    for (const { client } of sides) await stop(client.child, 'SIGKILL')
    await server.stop()
  }
}
