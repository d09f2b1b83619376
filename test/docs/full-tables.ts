// Makes the full tables in test/bench/results/README.md from the results beside it. `npm run docs` writes them.
import type { Alone } from '../bench/alone.ts'
import { PARTS } from '../bench/parts.ts'
import {
  baseOf,
  cell,
  comparisonsOf,
  differenceOf,
  FLOORS,
  formatted,
  isFloor,
  ratioOf,
  type Spread,
  serversOf,
  spread,
  spreadOf
} from '../bench/report.ts'
import { type Measured, type PartResult, RESULTS, readResult, type WorkloadResult } from '../bench/results.ts'
import type { Round } from '../bench/round.ts'
import { tableOf } from './table.ts'

/** Parts that leave tables of their own, in the order of the page. */
const MEASURED: Readonly<Record<string, string>> = {
  profile: 'Cost of a transaction',
  memory: 'Memory',
  growth: 'Scaling',
  overload: 'Overload',
  soak: 'Soak run'
}

const TITLES: Readonly<Record<string, string>> = {
  file: 'Compared with the Java server in file mode',
  floor: 'Upper bounds',
  gateway: 'Gateway in front of a Java server',
  log: 'Log level of the Java server',
  db: 'Compared with the Java server in db, raft and file mode',
  raft: 'Compared with the Java server in raft mode',
  redis: 'Compared with the Java server in redis mode',
  open: 'Latency below peak load',
  published: 'Scenarios that Seata publishes figures for',
  steady: 'Ten minutes of constant load',
  live: 'During snapshots',
  fragments: 'Eight fragments in one process',
  tls: 'Cost of TLS',
  'tls-peak': 'Cost of TLS at peak load'
}

interface Column {
  readonly head: string
  readonly figure: string
  readonly digits: number
  /** Shown beside that of whom it is compared with, too. */
  readonly compared?: true
}

const LATENCY: readonly Column[] = [
  { head: 'p50 ms', figure: 'p50 ms', digits: 2 },
  { head: 'p99 ms', figure: 'p99 ms', digits: 2, compared: true },
  { head: 'longest, ms', figure: 'max ms', digits: 0 },
  { head: 'append to the idle store, p50 ms', figure: 'append to the idle store, p50 ms', digits: 2 },
  { head: 'standard deviation of tx/s, %', figure: 'tx/s by the second, deviation %', digits: 1 },
  { head: 'tx/s, phase two included', figure: 'tx/s, phase two included', digits: 0, compared: true },
  { head: 'longest phase-two delay, ms', figure: 'owed for ms, longest', digits: 0 },
  { head: 'most branches waiting for phase two', figure: 'branches owed, at most', digits: 0 }
]
const COSTS: readonly Column[] = [
  { head: 'CPU s per 1,000 tx', figure: 'server CPU s per 1,000 tx', digits: 3, compared: true },
  { head: 'resident MB', figure: 'resident MB', digits: 0 },
  { head: 'network bytes per tx', figure: 'bytes on the wire per tx', digits: 0 },
  { head: 'appends per tx', figure: 'appends per tx', digits: 3 },
  { head: 'fsyncs per tx', figure: 'fsyncs per tx', digits: 3 }
]

type Workloads = readonly (readonly [name: string, workload: WorkloadResult])[]

const times = (ratio: Spread | null) => (ratio === null ? '' : `${cell(ratio, 2)} ×`)

/** tx/s of every server, over whom it is compared with, and the shares of the floors. */
function throughput(workloads: Workloads): string {
  const servers = [...new Set(workloads.flatMap(([, { rounds }]) => serversOf(rounds)))]
  const pairs = comparisonsOf(servers)
  const shares = Object.entries(FLOORS).flatMap(([floor, words]) =>
    servers.includes(floor)
      ? servers.filter((name) => name !== floor && name !== 'stub').map((server) => ({ server, floor, words }))
      : []
  )
  const head = [
    'tx/s',
    ...servers,
    ...pairs.map((pair) => pair.join(' / ')),
    ...shares.map(({ server, words }) => `${server}, ${words}`)
  ]
  const rows = workloads.map(([name, { rounds }]) => [
    name,
    ...servers.map((server) => cell(spreadOf(rounds, server, 'tx/s'), 0)),
    ...pairs.map(([server, base]) => (name.includes('@') ? '' : times(ratioOf(rounds, server, base, 'tx/s')))),
    ...shares.map(({ server, floor }) => share(ratioOf(rounds, server, floor, 'tx/s')))
  ])
  return tableOf(head, rows)
}

function share(ratio: Spread | null): string {
  return ratio === null ? '' : `${formatted(ratio.median * 100, 0)} %`
}

/** A row for each workload and server. */
function figures(workloads: Workloads, columns: readonly Column[]): string {
  const known = columns.filter(({ figure }) =>
    workloads.some(([, { rounds }]) => serversOf(rounds).some((s) => (spreadOf(rounds, s, figure)?.max ?? 0) > 0))
  )
  const base = baseOf(workloads.flatMap(([, { rounds }]) => serversOf(rounds)))
  const rows = workloads.flatMap(([name, { rounds }]) =>
    serversOf(rounds)
      .filter((server) => !isFloor(server))
      .map((server) => [
        name,
        server,
        ...known.flatMap(({ figure, digits, compared }) => {
          const one = spreadOf(rounds, server, figure)
          const figureCell = one === null ? '' : cell(one, digits)
          if (!compared || base === undefined) return [figureCell]
          return [figureCell, server === base ? '' : times(ratioOf(rounds, server, base, figure))]
        })
      ])
  )
  const heads = known.flatMap(({ head, compared }) =>
    compared && base !== undefined ? [head, `ratio to ${base}`] : [head]
  )
  return tableOf(['workload', 'server', ...heads], rows)
}

const REQUESTS = ['request p50 ms', 'request p99 ms', 'request p99 ms, typical second']

/** Of single requests, where all servers had the same to do: then a difference is the server's own. */
function requests(workloads: Workloads): string[] {
  const same = workloads.filter(
    ([, { rounds }]) => rounds[0]!.requestMs && new Set(rounds.map((r) => r.rate)).size === 1
  )
  const known = REQUESTS.filter((figure) =>
    same.some(([, { rounds }]) => spreadOf(rounds, serversOf(rounds)[0]!, figure))
  )
  const rows = same.flatMap(([name, { rounds }]) => {
    const servers = serversOf(rounds)
    const base = baseOf(servers)!
    return servers.map((server) => [
      name,
      server,
      ...known.flatMap((figure) => [
        cell(spreadOf(rounds, server, figure), 3),
        server === base ? '' : cell(differenceOf(rounds, server, base, figure), 3)
      ])
    ])
  })
  const head = ['single requests', 'server', ...known.flatMap((figure) => [figure.replace('request ', ''), 'added'])]
  return rows.length === 0 ? [] : [tableOf(head, rows)]
}

/** Shares of machine time that neither the servers nor the load program took: how quiet it was. */
function noise(rounds: readonly Round[]): string {
  const cores = rounds.flatMap(({ elsewhereCpuSeconds, seconds }) =>
    elsewhereCpuSeconds === null || seconds === 0 ? [] : [elsewhereCpuSeconds / seconds]
  )
  return cores.length === 0 ? '' : ` Other processes used at most ${Math.max(...cores).toFixed(2)} cores.`
}

/** What the machine did for a single program, round by round: how much the same it was all the time. */
function alone(rounds: readonly Round[]): string {
  const all = rounds.flatMap((round) => round.alone ?? [])
  if (all.length === 0) return ''
  const over = (of: (one: Alone) => number, digits: number) => cell(spread(all.map(of)), digits)
  const [p50, p99, max] = (['p50', 'p99', 'max'] as const).map((name) => over(({ flushMs }) => flushMs[name], 2))
  const crc = over(({ crcMbPerSecond }) => crcMbPerSecond, 0)
  return ` Baseline: disk flush p50 ${p50}, p99 ${p99}, maximum ${max} ms; CRC-32 on one core ${crc} MB/s.`
}

export function place({ machine, date }: Pick<PartResult, 'machine' | 'date'>): string {
  const { cores, cpu, memoryGb, kernel, node, fileSystem, java, awake } = machine
  const with_ = java ? `, Java ${/\d[\d._]*/.exec(java)?.[0] ?? java}` : ''
  return `${date.slice(0, 10)}, ${cores} cores (${cpu}), ${memoryGb} GB, Linux ${kernel}, ${fileSystem}, Node ${node}${with_}${awake ? ', cores kept awake' : ''}.`
}

function section(part: string, folder: string): string {
  const found = readResult(part, folder)
  const title = `## ${TITLES[part] ?? part}`
  if (!found) return `${title}\n\nNot measured yet: \`npm run bench -- ${part}\`.`
  const workloads = Object.entries(found.result)
  const rounds = workloads.flatMap(([, workload]) => workload.rounds)
  const commits = [...new Set(workloads.map(([, { commit }]) => commit))].join(', ')
  const many = Math.max(...rounds.map(({ round }) => round))
  const seconds = [...new Set(rounds.map((round) => Math.round(round.seconds)))].join(' or ')
  const medians = `medians of ${many} rounds of ${seconds} s each, minimum and maximum in parentheses`
  const how = many === 1 ? `one round of ${seconds} s` : medians
  return [
    title,
    `${place(found)} Commit ${commits}; ${how}.${noise(rounds)}${alone(rounds)}`,
    [...found.sides.map(({ name, what }) => `- ${name}: ${what}`)].join('\n'),
    workloads.map(([name, { what }]) => `- \`${name}\`: ${what}`).join('\n'),
    throughput(workloads),
    ...requests(workloads),
    figures(workloads, LATENCY),
    figures(workloads, COSTS)
  ].join('\n\n')
}

function measuredSection(part: string, folder: string): string {
  const found = readResult<Record<string, Measured>>(part, folder)
  const title = `## ${MEASURED[part]}`
  if (!found) return `${title}\n\nNot measured yet: \`npm run bench:${part}\`.`
  const parts = Object.values(found.result).map(({ table, commit }) =>
    [`### ${table.title}`, `${table.what} (Commit ${commit}.)`, tableOf(table.head, table.rows)].join('\n\n')
  )
  return [title, place(found), ...parts].join('\n\n')
}

export function fullTables(folder = RESULTS): string {
  return [
    ...Object.keys(PARTS).map((part) => section(part, folder)),
    ...Object.keys(MEASURED).map((part) => measuredSection(part, folder))
  ].join('\n\n')
}
