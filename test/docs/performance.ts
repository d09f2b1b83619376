// Makes the measured tables of the READMEs, docs/reference/performance.md and test/bench/results/README.md from the results there.
import type { SaleResult } from '../bench/hot-row/hot-row.ts'
import type { Machine } from '../bench/proc.ts'
import { cell, formatted, ratioOf, spreadOf } from '../bench/report.ts'
import { type Measured, type PartResult, RESULTS, readResult, type WorkloadResult } from '../bench/results.ts'
import type { Round } from '../bench/round.ts'
import { tableOf } from './table.ts'

/** Seconds for 1,000 transactions are milliseconds for one. */
const CPU = 'server CPU s per 1,000 tx'
const FINISHED = 'finished tx/s'
const MODES = ['db', 'raft', 'sync', 'file', 'gateway']

/** The rows of the tables. Those with Chinese labels are also in the READMEs. */
const SETUPS: readonly { part: string; ours: string; en: string[]; zh?: string[] }[] = [
  { part: 'db', ours: 'peers', en: ['db', 'two peers on MariaDB'], zh: ['db', 'MariaDB 上的两个对等进程'] },
  {
    part: 'raft',
    ours: 'cluster',
    en: ['raft', 'a gateway and three nodes on etcd'],
    zh: ['raft', '一个网关和 etcd 上的三个节点']
  },
  { part: 'raft', ours: 'raftkv', en: ['raft', 'the same on the trial store `raftkv`'] },
  {
    part: 'sync',
    ours: 'ours',
    en: ['file, `flushDiskMode=sync`', 'one process'],
    zh: ['file，`flushDiskMode=sync`', '单个进程']
  },
  { part: 'file', ours: 'ours', en: ['file', 'one process'], zh: ['file', '单个进程'] },
  { part: 'db', ours: 'gateway-db', en: ['db', 'a gateway in front of Seata'], zh: ['db', 'Seata 前面的网关'] },
  { part: 'gateway', ours: 'gateway-file', en: ['file', 'a gateway in front of Seata'] }
]

const TEXTS = {
  en: {
    head: ["Seata's mode", 'our setup', 'Seata', 'with fastify-seata', 'ratio'],
    source: ({ commit, seata, cores }: Machine) => `We measured commit ${commit} and Seata ${seata} on ${cores} cores.`
  },
  zh: {
    head: ['Seata 的模式', '我们的部署', 'Seata', '使用 fastify-seata', '比值'],
    source: ({ commit, seata, cores }: Machine) => `测量的是提交 ${commit} 和 Seata ${seata}，机器有 ${cores} 个核。`
  }
}

const BRANCHES: Readonly<Record<string, string>> = {
  at: 'AT',
  unmerged: 'AT, without batches',
  tcc: 'TCC',
  empty: 'none'
}

function median(rounds: readonly Round[], server: string, figure: string, digits = 0): string {
  const spread = spreadOf(rounds, server, figure)
  return spread === null ? '' : formatted(spread.median, digits)
}

function place({ machine, date }: Pick<PartResult, 'machine' | 'date'>): string {
  const { commit, cores, cpu, memoryGb, kernel, node, fileSystem, java } = machine
  const jvm = java ? `, Java ${/\d[\d._]*/.exec(java)?.[0] ?? java}` : ''
  return `Commit ${commit}, ${date.slice(0, 10)}, ${cores} cores (${cpu}), ${memoryGb} GB, Linux ${kernel}, ${fileSystem}, Node ${node}${jvm}.`
}

function comparisons(folder: string): PartResult[] {
  const parts = MODES.flatMap((mode) => readResult(mode, folder) ?? [])
  if (new Set(parts.map(({ machine }) => machine.commit)).size > 1)
    throw new Error('the comparisons are of different commits: measure all of them again')
  return parts
}

/** One for each setup and workload. */
function casesOf(parts: readonly PartResult[]) {
  return SETUPS.flatMap((setup) => {
    const { sides = [], result = {} } = parts.find(({ part }) => part === setup.part) ?? {}
    return Object.entries(result).map(([workload, { rounds }]) => {
      const theirs = sides[1]!.name
      const both = (figure: string, digits = 0) =>
        [theirs, setup.ours].map((server) => median(rounds, server, figure, digits))
      const rate = (server: string) => Math.round(spreadOf(rounds, server, FINISHED)!.median)
      const ratio = `${formatted(rate(setup.ours) / rate(theirs), 1)} ×`
      return { setup, workload, both, ratio, range: ratioOf(rounds, setup.ours, theirs, FINISHED)! }
    })
  })
}

/** The READMEs' table of finished AT transactions. */
export function gains(language: keyof typeof TEXTS, folder = RESULTS): string {
  const { head, source } = TEXTS[language]
  const parts = comparisons(folder)
  const rows = casesOf(parts)
    .filter(({ setup, workload }) => setup.zh && workload === 'at')
    .map(({ setup, both, ratio }) => [...setup[language]!, ...both(FINISHED), ratio])
  return `${tableOf(head, rows)}\n\n${source(parts[0]!.machine)}`
}

export function comparison(folder = RESULTS): string {
  const parts = comparisons(folder)
  const head = [
    ...TEXTS.en.head.slice(0, 2),
    'branch',
    'answered per second',
    'finished per second',
    'ratio of finished',
    'p99 latency, ms',
    'CPU time per answered, ms',
    'memory, MB'
  ]
  const rows = casesOf(parts).map(({ setup, workload, both, ratio, range }) => {
    const change = (figure: string, digits = 0) => both(figure, digits).join(' → ')
    const ratios = `${ratio} (${formatted(range.min, 1)}–${formatted(range.max, 1)})`
    return [
      ...setup.en,
      BRANCHES[workload]!,
      change('tx/s'),
      change(FINISHED),
      ratios,
      change('p99 ms'),
      change(CPU, 2),
      change('resident MB')
    ]
  })
  return `${tableOf(head, rows)}\n\n${TEXTS.en.source(parts[0]!.machine)}`
}

const readSales = () => readResult<{ warmUps: WorkloadResult['warmUps']; sales: SaleResult[] }>('hot-row')!

const CLIENTS = { java: 'Java', node: 'Node.js' }

const saleText = (sale: SaleResult['without']) =>
  sale ? `${formatted(sale.commitsPerSecond, 1)}/s, ${formatted(sale.gaveUpPercent, 1)} %` : ''

/** The manual's wording for the names in the saved results. */
const WRITES: Readonly<Record<string, string>> = {
  'local transactions, as with `@Transactional`': 'between `BEGIN` and `COMMIT`',
  'local transactions, automatic limit': 'between `BEGIN` and `COMMIT`, automatic limit',
  'local transactions after 100 ms of work':
    'between `BEGIN` and `COMMIT`, after a 100 ms pause in the global transaction'
}

export function hotRow(): string {
  const { sides, result, machine } = readSales()
  const rows = result.sales
    .filter(({ without }) => !without)
    .map(({ what, client, side, commitsPerSecond, gaveUpPercent }) => [
      WRITES[what] ?? what,
      CLIENTS[client],
      sides.find(({ name }) => name === side)!.what,
      formatted(commitsPerSecond, 1),
      `${formatted(gaveUpPercent, 1)} %`
    ])
  const grouped = [...Map.groupBy(rows, ([what, client]) => `${what} ${client}`).values()].flat()
  const table = tableOf(
    ['how callers write', 'client', 'coordinator', 'commits per second', 'transactions that fail'],
    grouped
  )
  return `${table}\n\nEach row is one run of ${result.sales[0]!.seconds} s, counted from the first begin. ${TEXTS.en.source(machine)}`
}

/** The table of a benchmark that has only one. */
export function measured(part: string, hasSeata = true): string {
  const { machine, result } = readResult<Record<string, Measured>>(part)!
  const { table } = result[part]!
  const source = hasSeata ? TEXTS.en.source(machine) : `We measured commit ${machine.commit} on ${machine.cores} cores.`
  return `${tableOf(table.head, table.rows)}\n\n${table.what} ${source}`
}

const COLUMNS = [
  ['finished', FINISHED, 0],
  ['p50 ms', 'p50 ms', 1],
  ['p99 ms', 'p99 ms', 1],
  ['CPU ms per tx', CPU, 3],
  ['memory MB', 'resident MB', 0],
  ['other work, cores', 'other CPU, cores', 2]
] as const

function comparisonSection(found: PartResult): string[] {
  const rows = Object.entries(found.result).flatMap(([workload, { rounds, warmUps }]) =>
    found.sides.map(({ name }) => [
      workload,
      name,
      String(warmUps.find((one) => one.name === name)!.seconds),
      cell(spreadOf(rounds, name, 'tx/s'), 0),
      ...COLUMNS.map(([, figure, digits]) => median(rounds, name, figure, digits))
    ])
  )
  const { round, seconds } = Object.values(found.result)[0]!.rounds.at(-1)!
  return [
    `## Seata ${{ gateway: 'behind a gateway', sync: 'in file mode with flushes' }[found.part] ?? `in ${found.part} mode`}`,
    `${place(found)} ${round} rounds of ${Math.round(seconds)} s.`,
    found.sides.map(({ name, what }) => `- ${name}: ${what}`).join('\n'),
    tableOf(['workload', 'server', 'warm-up s', 'tx/s', ...COLUMNS.map(([name]) => name)], rows)
  ]
}

function salesSection(): string[] {
  const found = readSales()
  const { warmUps, sales } = found.result
  const times = warmUps.map(({ name, seconds }) => `${name} ${seconds} s`).join(', ')
  const head = ['server', 'client', 'sale', 'commits, give up', 'compared with', 'delayed begins']
  const compared = (sale: SaleResult) => {
    const seata = sales.find(
      ({ side, client, what }) => side === 'seata' && client === sale.client && what === sale.what
    )
    const other = sale.without ?? seata
    if (!other || other === sale) return ''
    const times = formatted(sale.commitsPerSecond / other.commitsPerSecond, 2)
    return `${times} × ${sale.without ? `no load control (${saleText(other)})` : 'Seata'}`
  }
  const rows = sales.map((one) =>
    [one.side, CLIENTS[one.client], one.what, saleText(one), compared(one), one.delayed].map(String)
  )
  const sides = found.sides.map(({ name, what }) => `- ${name}: ${what}`).join('\n')
  return [
    '## One hot row',
    `${place(found)} Seata ${found.machine.seata}. One run of ${sales[0]!.seconds} s each. Warm-up: ${times}.`,
    sides,
    tableOf(head, rows)
  ]
}

function soakSection(): string[] {
  const found = readResult<Record<string, Measured>>('soak')!
  const tables = Object.values(found.result).flatMap(({ table }) => [
    `${table.title}. ${table.what}`,
    tableOf(table.head, table.rows)
  ])
  return ['## Soak run', place(found), ...tables]
}

export function fullTables(): string {
  return [...comparisons(RESULTS).flatMap(comparisonSection), ...salesSection(), ...soakSection()].join('\n\n')
}
