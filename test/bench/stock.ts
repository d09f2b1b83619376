// `npm run bench -- stock`: the experiment that Seata published for its raft mode. Its Java client deducts random stock.
import { findTool } from '../interop/processes.ts'
import { Dialogue } from '../java/java-client.ts'
import { buildWithFastParser } from '../java/sql-parser.ts'
import { warmServer } from './compare.ts'
import { startInventory } from './hot-row/inventory.ts'
import { sampleProcesses } from './proc.ts'
import { cell, formatted, spread } from './report.ts'
import { DATA, makeDir, type Server, started, stop } from './servers.ts'
import { SIDES } from './sides.ts'
import { tablePart } from './table-part.ts'
import { giveTurn, pausable } from './turns.ts'
import { warmUp } from './warm-up.ts'

const CALLERS = [32, 128] as const
const ROWS = 3_000_000
const ROUNDS = 3
const SECONDS = 6
const PERIOD_MS = 4_000
/** Before each measurement, the client connects, and its threads and connections get busy. */
const LEAD_MS = 2_000

const addressOf = (server: Server | null) => (server ? `${server.host}:${server.port}` : 'none')

export async function measureStock(args: string[]): Promise<void> {
  const { seconds, maxWarmup, save } = tablePart('stock', args, SECONDS)
  const classPath = await buildWithFastParser(makeDir(DATA, 'java'))
  const inventory = await startInventory(makeDir(DATA, 'mariadb'), true, ROWS)
  // Seata starts last, because the load of other starts could make it change its leader.
  const [cluster, single] = [await SIDES.cluster().start(), await SIDES.ours().start()]
  const seata = await SIDES['seata-raft']().start()
  const warmUps = []
  for (const server of [seata, cluster, single]) warmUps.push(await warmServer(server, 'at', maxWarmup))
  for (const pid of single.pids) pausable.add(pid)
  const program = ['-cp', classPath, 'RandomStock', addressOf(single), inventory.url]
  const java = new Dialogue(findTool('java'), [...program, String(Math.max(...CALLERS)), String(ROWS)])
  started.add(java.child.pid!)

  let [allCommits, allErrors] = [0, 0]
  async function run(server: Server | null, callers: number, ms: number) {
    const sample = () => sampleProcesses([java.child.pid!, ...(server?.pids ?? [])])!
    const [before, answer, after] = [sample(), await java.ask(`${addressOf(server)} ${callers} ${ms}`), sample()]
    const [transactions = 0, errors = 0, took = 0] = answer.split(' ').map(Number)
    if (transactions === 0 && errors > 0) throw new Error(`all ${errors} deductions failed with ${server?.name}`)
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
    // The client must have left a server before that is paused, or it would wait for it. Seata is never paused.
    await run(seata, 1, 0)
    const wasPaused = giveTurn(server ?? { pids: [] })
    if (wasPaused && server?.resumeSeconds) await run(server, CALLERS[0], 1000 * server.resumeSeconds)
  }

  const side = (name: string, server: Server | null) => ({
    name,
    server,
    loads: CALLERS.map((callers) => ({ name, callers, rounds: [] as Awaited<ReturnType<typeof run>>[] }))
  })
  const sides = [
    side('no global transaction', null),
    side('Seata, raft mode', seata),
    side('a gateway and three nodes on etcd', cluster),
    side('one process', single)
  ]
  for (const { name, server } of sides.toReversed()) {
    await turnTo(server)
    const period = () => run(server, CALLERS[0], PERIOD_MS)
    warmUps.push({ name, ...(await warmUp(`Java with ${name}`, maxWarmup, period)) })
  }
  for (let round = 0; round < ROUNDS; round++)
    for (const { server, loads } of round % 2 === 0 ? sides : sides.toReversed()) {
      await turnTo(server)
      for (const { callers, rounds } of loads) {
        await run(server, callers, LEAD_MS)
        rounds.push(await run(server, callers, 1000 * seconds))
      }
    }
  giveTurn(null)
  await inventory.check(allCommits, allErrors)
  console.log(`${allCommits} commits and ${allErrors} errors, including the warm-up`)
  await stop(java.child, 'SIGKILL')
  for (const pid of single.pids) pausable.delete(pid)
  for (const one of [single, cluster, seata, inventory]) await one.stop()

  const loads = sides.flatMap(({ loads }) => loads).sort((a, b) => a.callers - b.callers)
  const rows = loads.map(({ name, callers, rounds }) => {
    const rate = spread(rounds.map(({ perSecond }) => perSecond))!
    const errors = rounds.reduce((sum, { errors }) => sum + errors, 0)
    return [name, String(callers), cell(rate, 0), formatted((1000 * callers) / rate.median, 1), String(errors)]
  })
  const head = ['coordinator', 'callers', 'answered deductions per second', 'mean wait of a caller, ms', 'errors']
  const what = `The figures are medians of ${ROUNDS} rounds of ${seconds} s, with the slowest and the fastest round.`
  save({ title: 'Random stock', what, head, rows }, loads, warmUps)
}
