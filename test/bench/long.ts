// `npm run bench -- long`: the second experiment that Seata published for its raft mode. 64 callers run empty transactions.
import { warmServer } from './compare.ts'
import type { Slice } from './load.ts'
import { formatted, percentile, variation } from './report.ts'
import { type Round, runRound } from './round.ts'
import { SIDES } from './sides.ts'
import { tablePart } from './table-part.ts'
import { giveTurn, pausable } from './turns.ts'

/** Both servers take a snapshot at least every ten minutes. */
const SECONDS = 720
const LOAD = { workload: 'empty', callers: null, connections: null, merge: true, rate: null, warmup: 10 }
const SERVERS = { 'Seata, raft mode': SIDES['seata-raft'], 'a gateway and three nodes on etcd': SIDES.cluster }

export interface LongRun {
  readonly name: string
  readonly round: Round
  /** One for each second. */
  readonly rates: readonly number[]
  /** In ms; null for a second in which no transaction ended. */
  readonly p99s: readonly (number | null)[]
}

function slowestRate(rates: readonly number[], seconds: number): number {
  const span = Math.min(seconds, rates.length)
  const sums = rates.slice(span - 1).map((_, from) => rates.slice(from, from + span).reduce((sum, rate) => sum + rate))
  return Math.min(...sums) / span
}

export async function measureLong(args: string[]): Promise<void> {
  const { seconds, maxWarmup, save } = tablePart('long', args, SECONDS)
  const runs: LongRun[] = []
  const warmUps = []
  for (const [name, side] of Object.entries(SERVERS)) {
    const server = await side().start()
    warmUps.push(await warmServer(server, LOAD.workload, maxWarmup))
    const [rates, p99s]: [number[], (number | null)[]] = [[], []]
    const add = ({ seconds, latencies }: Slice) => {
      const p99 = percentile(latencies, 0.99)
      rates.push(Math.round(latencies.length / seconds))
      p99s.push(p99 && Math.round(p99 / 100) / 10)
    }
    giveTurn(server)
    const round = await runRound(server, { ...LOAD, seconds, slices: { seconds: 1, add } })
    if (round.seconds === 0) throw new Error(`${name}: ${JSON.stringify(round.errorTexts)}`)
    runs.push({ name, round, rates, p99s })
    console.log(`  ${name}: ${JSON.stringify(round)}`)
    // Seata's group is no longer needed, so it may lose its leader.
    for (const pid of server.pids) pausable.add(pid)
    await server.stop()
  }
  const rows = runs.map(({ name, round, rates }) => [
    name,
    formatted(round.txPerSecond, 0),
    `${formatted(100 * variation(rates), 0)} %`,
    formatted(slowestRate(rates, 1), 0),
    formatted(slowestRate(rates, 10), 0),
    formatted(round.latencyMs.p50, 1),
    formatted(round.latencyMs.p99, 1),
    String(round.errors)
  ])
  const head = [
    'coordinator',
    'transactions per second',
    'variation',
    'slowest second',
    'slowest 10 s',
    'p50, ms',
    'p99, ms',
    'errors'
  ]
  const what = `Each server ran once, for ${seconds} s. The variation is the standard deviation of the rates of all seconds, as a share of their mean.`
  save({ title: 'A long run', what, head, rows }, runs, warmUps)
}
