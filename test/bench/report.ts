// The bench's figures: medians and spread of each over the rounds, side by side, and ratios, which are taken within each round.
import type { Round } from './round.ts'

interface Figure {
  readonly name: string
  readonly digits: number
  of(round: Round): number | null
}

const perTransaction = (value: number | null, round: Round) =>
  value === null || round.transactions === 0 ? null : value / round.transactions

export const FIGURES: readonly Figure[] = [
  { name: 'tx/s', digits: 0, of: (r) => r.txPerSecond },
  { name: 'p50 ms', digits: 2, of: (r) => r.latencyMs.p50 },
  { name: 'p99 ms', digits: 2, of: (r) => r.latencyMs.p99 },
  // An AT commit is answered before its phase two. What is left of that has piled up since the load began.
  { name: 'finished tx/s', digits: 0, of: (r) => r.txPerSecond / (1 + r.owedSeconds / (r.warmup + r.seconds)) },
  { name: 'server CPU s per 1,000 tx', digits: 4, of: (r) => perThousand(r.serverCpuSeconds, r) },
  ...['gateway', 'nodes', 'store'].map((role) => ({
    name: `of that, ${role}`,
    digits: 4,
    of: (r: Round) => perThousand(r.roleCpuSeconds[role] ?? null, r)
  })),
  { name: 'load CPU, cores', digits: 2, of: (r) => perSecond(r.cpuSeconds, r) },
  { name: 'other CPU, cores', digits: 2, of: (r) => perSecond(r.elsewhereCpuSeconds, r) },
  { name: 'resident MB', digits: 0, of: (r) => r.rssMb },
  { name: 'lock conflicts per tx', digits: 2, of: (r) => perTransaction(r.conflicts, r) },
  { name: 'reads and writes per tx', digits: 2, of: (r) => perTransaction(r.calls, r) },
  { name: 'appends per tx', digits: 3, of: (r) => perTransaction(r.appends, r) },
  { name: 'fsyncs per tx', digits: 3, of: (r) => perTransaction(r.fsyncs, r) }
]

function perThousand(value: number | null, round: Round): number | null {
  const one = perTransaction(value, round)
  return one === null ? null : one * 1000
}

function perSecond(value: number | null, round: Round): number | null {
  return value === null || round.seconds === 0 ? null : value / round.seconds
}

export interface Spread {
  readonly median: number
  readonly min: number
  readonly max: number
}

export function spread(values: readonly number[]): Spread | null {
  if (values.length === 0) return null
  const sorted = values.toSorted((a, b) => a - b)
  const middle = sorted.length >> 1
  const median = sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2
  return { median, min: sorted[0]!, max: sorted.at(-1)! }
}

/** The value that this share of all values does not exceed; null if there are none. */
export function percentile(values: readonly number[], share: number): number | null {
  return Float64Array.from(values).sort()[Math.ceil(share * values.length) - 1] ?? null
}

/** The standard deviation as a share of the mean. */
export function variation(values: readonly number[]): number {
  const meanOf = (all: readonly number[]) => all.reduce((sum, value) => sum + value, 0) / all.length
  const mean = meanOf(values)
  return Math.sqrt(meanOf(values.map((value) => (value - mean) ** 2))) / mean
}

/** In the order in which they ran. */
export function serversOf(rounds: readonly Round[]): string[] {
  return [...new Set(rounds.map(({ server }) => server))]
}

export function spreadOf(rounds: readonly Round[], server: string, figure: string): Spread | null {
  const { of } = FIGURES.find(({ name }) => name === figure)!
  const values = rounds.filter((round) => round.server === server).map(of)
  return spread(values.filter((value) => value !== null))
}

/** Of one figure, `server` over `base`, taken round by round. */
export function ratioOf(rounds: readonly Round[], server: string, base: string, figure: string): Spread | null {
  return spread(ratiosOf(rounds, server, base, figure))
}

/** One of every round that has both. */
export function ratiosOf(rounds: readonly Round[], server: string, base: string, figure: string): number[] {
  return pairsOf(rounds, server, base, figure).flatMap(([a, b]) => (b === 0 ? [] : [a / b]))
}

/** What both servers have of a figure, of every round that has both. */
function pairsOf(rounds: readonly Round[], server: string, base: string, figure: string): [number, number][] {
  const { of } = FIGURES.find(({ name }) => name === figure)!
  return rounds.flatMap((one) => {
    const other = rounds.find(({ server, round }) => server === base && round === one.round)
    if (one.server !== server || !other) return []
    const [a, b] = [of(one), of(other)]
    return a === null || b === null ? [] : [[a, b]]
  })
}

/** Whether ratios are below `least`: their median, and three of four. On a busy machine some rounds show anything, and half of them may. */
export function isLoss(ratios: readonly number[], least: number): boolean {
  const low = ratios.filter((ratio) => ratio < least)
  return low.length > 0 && spread(ratios)!.median < least && low.length >= ratios.length * 0.75
}

export function formatted(value: number, digits: number): string {
  return value.toLocaleString('en-US', { minimumFractionDigits: digits, maximumFractionDigits: digits })
}

export function cell(value: Spread | null, digits: number): string {
  if (!value) return 'n/a'
  const median = formatted(value.median, digits)
  if (value.min === value.max) return median
  return `${median} (${formatted(value.min, digits)}–${formatted(value.max, digits)})`
}

/** A table: a row a figure, a column a server, and the first over each other one. Figures that no server gave, or that are 0 for all, are left out. */
export function table(rounds: readonly Round[]): string {
  const names = serversOf(rounds)
  const pairs = names.slice(1).map((name) => [names[0]!, name] as const)
  const rows = [['median (min–max)', ...names, ...pairs.map((pair) => pair.join('/'))]]
  for (const { name: figure, digits } of FIGURES) {
    const spreads = names.map((name) => spreadOf(rounds, name, figure))
    const says = spreads.some((one) => one !== null && one.max !== 0)
    if (!says) continue
    const ratios = pairs.map(([name, base]) => ratioOf(rounds, name, base, figure))
    const cells = spreads.map((one) => cell(one, digits))
    rows.push([figure, ...cells, ...ratios.map((one) => (one === null ? '' : cell(one, 2)))])
  }
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map((row) => row[column]!.length)))
  const text = (row: string[]) =>
    row.map((c, i) => (i === 0 ? c.padEnd(widths[i]!) : c.padStart(widths[i]!))).join('  ')
  return rows.map((row) => `  ${text(row)}`.trimEnd()).join('\n')
}
