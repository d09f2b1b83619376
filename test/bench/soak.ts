// `npm run bench:soak`: the default cluster of the Helm chart under a constant load. It fails unless memory and disk level off within the chart's limits.
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { parse } from 'yaml'
import { CHART } from '../deploy/chart.ts'
import { ManagedNodes } from '../kv/managed.ts'
import { ServerProcess } from '../support/processes.ts'
import { describeMachine, sampleProcesses } from './proc.ts'
import { formatted } from './report.ts'
import { addMeasured, RESULTS } from './results.ts'
import { runRound } from './round.ts'

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '30' },
    rate: { type: 'string', default: '1000' },
    results: { type: 'string', default: RESULTS }
  }
})
const [minutes, rate] = [Number(values.minutes), Number(values.rate)]
if (!(minutes >= 1 && rate > 0)) throw new Error('--minutes is at least 1, and --rate above 0')
const NAMES = ['n1', 'n2', 'n3']
const SAMPLE_MS = 5_000
const COLUMNS = 6
/** The peak of the last third may exceed that of the second by this share, and by a step in which the figure grows. */
const TOLERANCE = 0.1

const teardowns: (() => unknown)[] = []
const context = { teardown: (undo: () => unknown) => void teardowns.unshift(undo) }
process.once('exit', () => teardowns.forEach((undo) => void undo()))
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

const nodes = await ManagedNodes.prepare(context, NAMES)
const machine = describeMachine(nodes.folder)
for (const name of NAMES) nodes.start(name, NAMES)
await Promise.all(NAMES.map((name) => nodes.ready(name)))
const args = ['gateway', '--nodes', NAMES.map((name) => nodes.link(name)).join(), '--port', '0', '--http-port', '0']
const env = { NODE_OPTIONS: `--expose-gc --import=${import.meta.resolve('./live-heap.ts')}` }
const gateways = [new ServerProcess(context, args, env), new ServerProcess(context, args, env)]
const liveHeap = ({ stderr }: ServerProcess) => Number(stderr.match(/(?<=live heap )\d+/g)?.at(-1) ?? 0)

const chart = parse(readFileSync(join(CHART, 'values.yaml'), 'utf8'))
const mebibytes = (quantity: string) => Number.parseInt(quantity, 10) * (quantity.endsWith('Gi') ? 1024 : 1)
const resident = (...pids: number[]) => sampleProcesses(pids)?.rssMb ?? Number.NaN
const nodePid = (name: string) => nodes.processes.get(name)!.child.pid!
const largest = (of: (name: string) => number) => () => Math.max(...NAMES.map(of))
const stored = (files: RegExp) => (name: string) => {
  const folder = join(nodes.folder, name)
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((path) => files.test(path))
  return (
    paths.reduce((sum, path) => sum + (statSync(join(folder, path), { throwIfNoEntry: false })?.size ?? 0), 0) / 2 ** 20
  )
}
const [pod, volume] = [mebibytes(chart.nodes.resources.limits.memory), mebibytes(chart.persistence.size)]
const figure = (name: string, limit: number, read: () => number, step = 16) => ({
  name,
  limit,
  read,
  step,
  samples: [] as number[]
})
const gatewayPod = mebibytes(chart.gateways.resources.limits.memory)
const figures = [
  // Garbage makes it grow for a long time, so it only has to stay below the limit. The next figure would show a leak.
  figure(
    'memory of a gateway',
    gatewayPod,
    () => Math.max(...gateways.map(({ child }) => resident(child.pid!))),
    gatewayPod
  ),
  figure('its heap after a collection', gatewayPod, () => Math.max(...gateways.map(liveHeap)), 2),
  figure(
    'memory of a node',
    pod,
    largest((name) => resident(nodePid(name)))
  ),
  figure(
    'memory of its etcd',
    pod,
    largest((name) => resident(nodes.etcdPid(name)))
  ),
  figure(
    'memory of both',
    pod,
    largest((name) => resident(nodePid(name), nodes.etcdPid(name)))
  ),
  figure("etcd's database", volume, largest(stored(/\bdb$/))),
  // etcd's write-ahead log is made of files of this size.
  figure('the whole folder', volume, largest(stored(/./)), 64)
]

const sampling = setInterval(() => {
  for (const { samples, read } of figures) samples.push(Math.round(read()))
  if (figures[0]!.samples.length % 12 === 0) console.log(figures.map(({ samples }) => samples.at(-1)).join(' '))
}, SAMPLE_MS)
const rounds = await Promise.all(
  gateways.map(async (gateway) => {
    const { port } = await gateway.ready()
    const server = { name: 'ours', host: '127.0.0.1', port, healthPorts: [], pids: [], stop: async () => {} }
    const load = { workload: 'at', callers: null, connections: null, merge: true, warmup: 5 }
    return runRound(server, { ...load, rate: rate / gateways.length, seconds: minutes * 60 })
  })
)
clearInterval(sampling)
if (!gateways.every(liveHeap)) throw new Error('a gateway has not reported its heap')

function peaks(samples: readonly number[], parts: number): number[] {
  const size = samples.length / parts
  return Array.from({ length: parts }, (_, i) => Math.max(...samples.slice(i * size, (i + 1) * size)))
}

const rows = figures.map(({ name, limit, step, samples }) => {
  const [, middle, last] = peaks(samples, 3)
  const isLevel = last! <= middle! * (1 + TOLERANCE) + step && Math.max(...samples) < limit
  return [name, ...[...peaks(samples, COLUMNS), limit].map((value) => formatted(value, 0)), isLevel ? 'yes' : 'no']
})
const total = (of: 'transactions' | 'errors') => rounds.reduce((sum, round) => sum + round[of], 0)
const etcd = /\d\S+/.exec(execFileSync('etcd', ['--version'], { encoding: 'utf8' }))
const table = {
  title: `${minutes} minutes at ${formatted(rate, 0)} tx/s`,
  what: `Three nodes with their own etcd ${etcd}, and two gateways: ${formatted(total('transactions'), 0)} transactions, ${total('errors')} errors. Each figure is the peak of its period, in MiB.`,
  head: [
    'until minute',
    ...Array.from({ length: COLUMNS }, (_, i) => formatted(((i + 1) * minutes) / COLUMNS, 0)),
    "chart's limit",
    'level'
  ],
  rows
}
const date = new Date().toISOString()
const raw = figures.map(({ name, samples }) => ({ name, peaks: peaks(samples, minutes) }))
const sides = [{ name: 'ours', what: 'fastify-seata' }]
addMeasured(
  { part: 'soak', date, machine, sides },
  { soak: { date, commit: machine.commit, table, raw } },
  values.results
)
console.log([[table.what], table.head, ...rows].map((row) => row.join('  ')).join('\n'))
for (const { errors, errorTexts } of rounds) if (errors > 0) console.log(errorTexts)
const isLoaded = total('transactions') >= 0.95 * rate * minutes * 60
if (!isLoaded) console.log('the rate was not reached: use an idle machine, or a lower --rate')
process.exit(isLoaded && rows.every((row) => row.at(-1) === 'yes') ? 0 : 1)
