// `npm run bench:growth`: the throughput of one process over the number of fragments, live transactions and clients.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { keepAwake } from './awake.ts'
import { describeMachine } from './proc.ts'
import { formatted } from './report.ts'
import { addMeasured, type Measured, RESULTS } from './results.ts'
import { type Round, type RoundOptions, runRound } from './round.ts'
import { makeDir, ours, type Server } from './servers.ts'

const { values } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: 'string', default: 'fragments,sessions,clients' },
    seconds: { type: 'string', default: '5' },
    warmup: { type: 'string', default: '5' },
    /** Points of every curve, at most; for a short look. */
    points: { type: 'string', default: '100' },
    /** See awake.ts. */
    awake: { type: 'boolean', default: false },
    results: { type: 'string', default: RESULTS },
    dir: { type: 'string', default: join(import.meta.dirname, 'data') }
  }
})
const seconds = Number(values.seconds)
const warmup = Number(values.warmup)
const WORKLOAD = 'at'
const CALLERS = 256
/** Long enough for several snapshots, which come every few seconds at full load. */
const SNAPSHOTS_SECONDS = 8 * seconds

const count = (value: number | null, digits = 0) => (value === null ? '' : formatted(value, digits))
const perTx = (value: number | null, { transactions }: Round) => (value === null ? null : value / transactions)

async function run(server: Server, more: Partial<RoundOptions>): Promise<Round> {
  const common = { workload: WORKLOAD, callers: CALLERS, connections: null, merge: true, rate: null, shed: false }
  const round = await runRound(server, { ...common, held: 0, warmup, seconds, ...more })
  console.log(`  ${Math.round(round.txPerSecond)} tx/s, p99 ${round.latencyMs.p99} ms, ${round.errors} errors`)
  for (const [text, times] of Object.entries(round.errorTexts)) console.log(`    ${times} times: ${text}`)
  return round
}

interface Point {
  readonly x: number
  readonly round: Round
}

const COLUMNS: Readonly<Record<string, (round: Round) => string>> = {
  'tx/s': (r) => count(r.txPerSecond),
  'p50 ms': (r) => count(r.latencyMs.p50, 1),
  'p99 ms': (r) => count(r.latencyMs.p99, 1),
  'CPU s per 1,000 tx': (r) =>
    count(r.serverCpuSeconds === null ? null : (r.serverCpuSeconds / r.transactions) * 1000, 3),
  'appends per tx': (r) => count(perTx(r.appends, r), 3),
  'resident MB': (r) => count(r.memory?.rssMb ?? null),
  errors: (r) => count(r.errors)
}

function measured(
  title: string,
  what: string,
  x: string,
  points: readonly Point[],
  more: Readonly<Record<string, (point: Point) => string>> = {}
): Measured {
  const rows = points.map((point) => [
    count(point.x),
    ...Object.values(COLUMNS).map((cell) => cell(point.round)),
    ...Object.values(more).map((cell) => cell(point))
  ])
  const table = { title, what, head: [x, ...Object.keys(COLUMNS), ...Object.keys(more)], rows }
  return { date: new Date().toISOString(), commit: machine.commit, table, raw: points }
}

/** Of each value its point; on a server of its own. */
async function over(xs: readonly number[], one: (x: number) => Promise<Round>): Promise<Point[]> {
  const points: Point[] = []
  for (const x of xs.slice(0, Number(values.points))) {
    console.log(` ${x}:`)
    points.push({ x, round: await one(x) })
  }
  return points
}

async function fragments(): Promise<Measured> {
  const points = await over([1, 2, 4, 8, 16, 32, 64, 128], async (x) => {
    const server = await ours(values.dir, { options: ['--fragments', String(x)] }).start()
    await run(server, { seconds: 1 })
    const round = await run(server, { warmup: 1 })
    await server.stop()
    return round
  })
  return measured(
    'Fragments',
    `One process on SQLite, ${CALLERS} concurrent transactions with one AT branch each.`,
    'fragments',
    points
  )
}

async function sessions(): Promise<Measured> {
  const store = makeDir(values.dir, 'sessions')
  const side = ours(values.dir, { kv: `sqlite:${store}`, options: ['--max-transactions', '2000000'] })
  let server = await side.start()
  const before = await run(server, { warmup, seconds: 2 })
  let live = 0
  const restarts = new Map<number, number>()
  const points = await over([1_000, 10_000, 100_000, 1_000_000], async (x) => {
    const round = await run(server, { held: x - live, warmup: 1, seconds: SNAPSHOTS_SECONDS })
    live = x
    process.kill(server.pids[0]!, 'SIGKILL')
    await server.stop()
    const stopped = performance.now()
    server = await side.start()
    restarts.set(x, (performance.now() - stopped) / 1000)
    return round
  })
  await server.stop()
  const grown = ({ x, round }: Point) => ((round.memory!.rssMb - before.memory!.rssMb) * 2 ** 20) / x
  const what = `Throughput of short transactions while this number of others stays open in the same fragment, each with one AT branch and one locked row. The window of ${SNAPSHOTS_SECONDS} s begins a second after the last of them, and the process is killed at its end.`
  return measured('Live transactions', what, 'live transactions', points, {
    'resident bytes per live transaction': (point) => (point.x < 100_000 ? '' : count(grown(point))),
    'restart after kill -9, s': ({ x }) => count(restarts.get(x)!, 1)
  })
}

async function clients(): Promise<Measured> {
  const points = await over([1, 10, 100, 1_000, 5_000], async (x) => {
    const server = await ours(values.dir, { options: ['--max-clients', '20000'] }).start()
    await run(server, { seconds: 1 })
    const round = await run(server, { callers: x, connections: x, warmup: 2 })
    await server.stop()
    return round
  })
  const what =
    'Each client has one TM and one RM connection, and runs one transaction after another. The coordinator is one process.'
  return measured('Clients', what, 'clients', points)
}

const CURVES: Readonly<Record<string, () => Promise<Measured>>> = { fragments, sessions, clients }

mkdirSync(values.dir, { recursive: true })
if (values.awake) keepAwake()
const machine = describeMachine(values.dir)
const sides = [{ name: 'ours', what: 'fastify-seata' }]
let file = ''
for (const name of values.only.split(',')) {
  console.log(`${name}:`)
  const result = await CURVES[name]!()
  const { title, head, rows } = result.table
  console.log(`\n${title}\n${[head, ...rows].map((row) => `  ${row.join('  ')}`).join('\n')}`)
  file = addMeasured({ part: 'growth', date: result.date, machine, sides }, { [name]: result }, values.results)
}
console.log(`all: ${file}`)
process.exit(0)
