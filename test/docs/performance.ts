// Makes the measured tables of the READMEs, docs/reference/performance.md and test/bench/results/README.md from the results there.
import type { SaleResult } from '../bench/hot-row/hot-row.ts'
import { cell, formatted, ratioOf, spreadOf } from '../bench/report.ts'
import { type Measured, type PartResult, RESULTS, readResult, type WorkloadResult } from '../bench/results.ts'
import type { Round } from '../bench/round.ts'
import { tableOf } from './table.ts'

/** Seconds for 1,000 transactions are milliseconds for one. */
const CPU = 'server CPU s per 1,000 tx'
const MODES = ['db', 'raft', 'file', 'gateway']

const TEXTS = {
  en: {
    intro: (cores: number, seata: string) =>
      `The table shows ${seata} (after warm-up) to the left of each arrow, and fastify-seata to the right. Each figure is\nthe median of several benchmark rounds on ${cores} cores. The range in parentheses shows how the speed-up varied across rounds.`,
    head: [
      "Seata's store mode",
      'kind of transaction',
      'transactions per second',
      'speed-up',
      'p99 latency, ms',
      'CPU time per transaction, ms',
      'memory, MB'
    ],
    workloads: {
      at: 'one AT branch',
      tcc: 'one TCC branch',
      unmerged: 'one AT branch, client batching off',
      empty: 'only begin and commit'
    },
    sides: {
      raftkv: 'raft, against our nodes on the trial store `raftkv`',
      'seata-gateway': 'file, against the same server behind our gateway'
    },
    weakest: ' (smallest speed-up)'
  },
  zh: {
    intro: (cores: number, seata: string) =>
      `从充分预热的 ${seata} 换成 fastify-seata（${cores} 核，各数值为多轮测试的中位数）：`,
    head: [
      'Seata 的存储模式',
      '事务',
      '每秒事务数',
      '倍数（各轮的范围）',
      'p99 延迟（ms）',
      '每个事务的 CPU 时间（ms）',
      '内存（MB）'
    ],
    workloads: { at: '一个 AT 分支', tcc: '一个 TCC 分支', unmerged: 'AT，请求不合并', empty: '无分支' },
    sides: { raftkv: 'raft，对比使用试用存储 `raftkv` 的节点', 'seata-gateway': 'file，对比加上网关的同一服务器' },
    weakest: '（比值最低）'
  }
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

/** What users of each mode of Seata's server gain. Unless `all` are wanted, with AT and with the weakest workload. */
export function gains(language: keyof typeof TEXTS, all = false, folder = RESULTS): string {
  const { intro, head, workloads, weakest, sides: labels } = TEXTS[language]
  const parts = comparisons(folder)
  const cases = parts.flatMap(({ part, sides, result }) =>
    sides.toSpliced(1, 1).flatMap(({ name: ours }) =>
      Object.entries(result).map(([workload, { rounds }]) => {
        const theirs = sides[1]!.name
        const change = (figure: string, digits = 0) =>
          [theirs, ours].map((server) => median(rounds, server, figure, digits)).join(' → ')
        const rate = (server: string) => Math.round(spreadOf(rounds, server, 'tx/s')!.median)
        return {
          part: Reflect.get(labels, ours) ?? part,
          replacesSeata: part !== 'gateway',
          workload: workload as keyof typeof workloads,
          change,
          times: rate(ours) / rate(theirs),
          range: ratioOf(rounds, ours, theirs, 'tx/s')!
        }
      })
    )
  )
  const least = Math.min(...cases.flatMap(({ times, replacesSeata }) => (replacesSeata ? times : [])))
  const rows = cases
    .filter(({ workload, times }) => all || workload === 'at' || times === least)
    .map(({ part, workload, change, times, range }) => [
      part,
      workloads[workload] + (times === least ? weakest : ''),
      change('tx/s'),
      `${formatted(times, 1)} × (${formatted(range.min, 1)}–${formatted(range.max, 1)})`,
      change('p99 ms'),
      change(CPU, 2),
      change('resident MB')
    ])
  const table = `${intro(parts[0]!.machine.cores, parts[0]!.sides[1]!.what.split(',')[0]!)}\n\n${tableOf(head, rows)}`
  return all ? `${table}\n\n${place(parts[0]!)}` : table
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
  const { sides, result } = readSales()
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
  return `${table}\n\nEach row is one run of ${result.sales[0]!.seconds} s, counted from the first begin.`
}

/** The table of a benchmark that has only one. */
export function measured(part: string): string {
  const { table } = readResult<Record<string, Measured>>(part)!.result[part]!
  return `${tableOf(table.head, table.rows)}\n\n${table.what}`
}

const COLUMNS = [
  ['with phase two', 'tx/s with phase two', 0],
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
    found.part === 'gateway' ? '## Seata behind a gateway' : `## Seata in ${found.part} mode`,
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
    `${place(found)} One run of ${sales[0]!.seconds} s each. Warm-up: ${times}.`,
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
