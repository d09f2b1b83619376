// `npm run bench -- stock`: the experiment that Seata published for its raft mode. Its Java client deducts random stock.
import { setTimeout as sleep } from 'node:timers/promises'
import { findTool } from '../interop/processes.ts'
import { Dialogue } from '../java/java-client.ts'
import { buildWithFastParser } from '../java/sql-parser.ts'
import { warmServer } from './compare.ts'
import { startRelay } from './hot-row/coordinators.ts'
import { startInventory } from './hot-row/inventory.ts'
import { sampleProcesses } from './proc.ts'
import { cell, formatted, spread } from './report.ts'
import { DATA, makeDir, type Server, started, stop } from './servers.ts'
import { SIDES } from './sides.ts'
import { tablePart } from './table-part.ts'
import { warmUp } from './warm-up.ts'

const CALLERS = 32
const ROWS = 3_000_000
const ROUNDS = 3
const PERIOD_MS = 4_000
const RECONNECT_MS = 500

export async function measureStock(args: string[]): Promise<void> {
  const { seconds, maxWarmup, save } = tablePart('stock', args)
  const classPath = await buildWithFastParser(makeDir(DATA, 'java'))
  const [relay, inventory] = [await startRelay(), await startInventory(makeDir(DATA, 'mariadb'), true, ROWS)]
  const [seata, cluster] = [await SIDES['seata-raft']().start(), await SIDES.cluster().start()]
  const warmUps = [await warmServer(seata, 'at', maxWarmup), await warmServer(cluster, 'at', maxWarmup)]
  relay.use([cluster])
  const program = ['-cp', classPath, 'RandomStock', relay.addresses[0]!]
  const callers = new Dialogue(findTool('java'), [...program, inventory.url, String(CALLERS), String(ROWS)])
  started.add(callers.child.pid!)

  let [allCommits, allErrors] = [0, 0]
  async function run(server: Server | null, ms: number) {
    const sample = () => sampleProcesses([callers.child.pid!, ...(server?.pids ?? [])])!
    const [before, answer, after] = [sample(), await callers.ask(`${server !== null} ${ms}`), sample()]
    const [transactions = 0, errors = 0, took = 0] = answer.split(' ').map(Number)
    allCommits += transactions
    allErrors += errors
    // Otherwise a server would do its phase two in the time of the next round.
    await inventory.phaseTwoDone()
    const spent = (field: 'cpuSeconds' | 'compilerSeconds') => after[field] - before[field]
    const perSecond = (1000 * transactions) / took
    return {
      transactions,
      errors,
      perSecond,
      cpuSeconds: spent('cpuSeconds'),
      compilerSeconds: spent('compilerSeconds')
    }
  }
  async function turnTo(server: Server | null): Promise<void> {
    if (server) relay.use([server])
    await sleep(RECONNECT_MS)
  }

  const side = (name: string, server: Server | null) => ({
    name,
    server,
    rounds: [] as Awaited<ReturnType<typeof run>>[]
  })
  const sides = [
    side('no global transaction', null),
    side('Seata, raft mode', seata),
    side('a gateway and three nodes on etcd', cluster)
  ]
  for (const { name, server } of sides.toReversed()) {
    await turnTo(server)
    warmUps.push({ name, ...(await warmUp(`Java with ${name}`, maxWarmup, () => run(server, PERIOD_MS))) })
  }
  for (let round = 0; round < ROUNDS; round++)
    for (const { server, rounds } of round % 2 === 0 ? sides : sides.toReversed()) {
      await turnTo(server)
      await run(server, PERIOD_MS / 2)
      rounds.push(await run(server, 1000 * seconds))
    }
  await inventory.check(allCommits, allErrors)
  console.log(`${allCommits} commits and ${allErrors} errors, including the warm-up`)
  await stop(callers.child, 'SIGKILL')
  for (const one of [cluster, seata, inventory]) await one.stop()

  const rows = sides.map(({ name, rounds }) => {
    const rate = spread(rounds.map(({ perSecond }) => perSecond))!
    const errors = rounds.reduce((sum, { errors }) => sum + errors, 0)
    return [name, cell(rate, 0), formatted((1000 * CALLERS) / rate.median, 1), String(errors)]
  })
  const head = ['coordinator', 'answered deductions per second', 'mean wait of a caller, ms', 'errors']
  const what = `The figures are medians of ${ROUNDS} rounds of ${seconds} s, with the slowest and the fastest round.`
  save(
    { title: 'Random stock', what, head, rows },
    sides.map(({ name, rounds }) => ({ name, rounds })),
    warmUps
  )
}
