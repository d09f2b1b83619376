// Makes the tables and curves of the docs from what nodes.ts measured: CPU time per transaction, latency by load, and throughput at equal latency.
import { COMPARED_LOAD, type Costs, HOT_WARMUP, LOADS, type Loaded, type NodesMeasured, RATE } from './nodes.ts'
import { formatted, spread } from './report.ts'
import type { Measured, Table } from './results.ts'
import type { Round } from './round.ts'
import { CALLERS, cpuOf, peaksTable, SHARE } from './shares.ts'

type Point = NonNullable<Measured['curve']>['points'][number]

const ratio = (value: number) => `${formatted(value, 2)} ×`

function costsTable(costs: readonly Costs[]): Table {
  const first = costs[0]!.steady
  return {
    title: 'CPU time per transaction',
    what: `Each node gets ${RATE} transactions per second with one AT branch, so the load grows with the nodes. There are 64 kinds of transactions, each with a table of its own. One gateway and one Redis serve all nodes; each fragment is on up to three nodes. Nothing has a CPU limit. The last column is with as many transactions as this machine can do: there, all nodes share its cores.`,
    head: [
      'nodes',
      'tx/s',
      'nodes, µs',
      'gateway, µs',
      'store, µs',
      'all, µs',
      'compared with one node',
      'p50 ms',
      'p99 ms',
      'errors',
      'nodes at full load, µs'
    ],
    rows: costs.map(({ nodes, steady, full }) => [
      String(nodes),
      formatted(steady.txPerSecond, 0),
      ...['nodes', 'gateway', 'store', undefined].map((role) => formatted(cpuOf(steady, role), 0)),
      ratio(cpuOf(steady) / cpuOf(first)),
      formatted(steady.latencyMs.p50, 1),
      formatted(steady.latencyMs.p99, 1),
      formatted(steady.errors + full.errors, 0),
      formatted(cpuOf(full, 'nodes'), 0)
    ])
  }
}

function peakTable(peak: readonly Round[]): Table {
  return {
    title: 'Peak throughput with several nodes',
    what: `Closed loop with ${CALLERS} callers for each node. Each node may use ${SHARE * 100} % of a core. Each fragment is on up to three nodes, so larger clusters do more for a transaction than one node. \`tables\` has 64 tables.`,
    ...peaksTable(peak, 'nodes')
  }
}

export function hotTable(rounds: readonly Round[]): Table {
  return {
    title: 'One hot table',
    what: `As the peak throughput with several nodes, but all rows are in one table. Each window begins after ${HOT_WARMUP} s of load: until a gateway has learned that a node is overloaded, that node does all the work.`,
    ...peaksTable(rounds, 'nodes')
  }
}

const medianOf = (rounds: readonly Round[], of: (round: Round) => number) => spread(rounds.map(of))!.median
const p50 = (round: Round) => round.latencyMs.p50
const p99 = (round: Round) => round.latencyMs.p99

function latencyTable(loaded: readonly Loaded[]): Table {
  const sizes = [...new Set(loaded.map(({ nodes }) => nodes))]
  const rates = [...new Set(loaded.map(({ rate }) => rate))]
  const rounds = loaded[0]!.rounds.length
  const cell = (nodes: number, rate: number) => {
    const one = loaded.find((l) => l.nodes === nodes && l.rate === rate)!
    return `${formatted(medianOf(one.rounds, p50), 1)}, ${formatted(medianOf(one.rounds, p99), 1)}`
  }
  return {
    title: 'Latency by load',
    what: `p50 and p99 in ms, medians of ${rounds} rounds; open loop. Each node may use ${SHARE * 100} % of a core, in periods of ${1 / SHARE} ms; gateway and Redis have no limit. The loads are ${LOADS.map((load) => load * 100).join(', ')} % of what one node alone reaches in a closed loop.`,
    head: ['tx/s for each node', ...sizes.map((nodes) => `${nodes} ${nodes === 1 ? 'node' : 'nodes'}`)],
    rows: rates.map((rate) => [formatted(rate, 0), ...sizes.map((nodes) => cell(nodes, rate))])
  }
}

/**
 * The highest throughput with at most this p99. Between two loads the logarithm of the p99 counts as linear.
 * @param points `x`: tx/s, growing; `y`: p99 (ms)
 */
export function throughputAt(limit: number, points: readonly Point[]): number {
  const last = points.findLastIndex(({ y }) => y <= limit)
  // Even the lowest load takes longer.
  if (last < 0) return 0
  const low = points[last]!
  const high = points[last + 1]
  if (!high) return low.x
  const part = Math.log(limit / low.y) / Math.log(high.y / low.y)
  return low.x + part * (high.x - low.x)
}

/** Throughput of each number of nodes at the p99 that one node has at {@link COMPARED_LOAD}. */
export function throughputs(loaded: readonly Loaded[]): { limit: number; points: Point[] } {
  const one = loaded.find(({ nodes, load }) => nodes === 1 && load === COMPARED_LOAD)!
  const limit = medianOf(one.rounds, p99)
  const sizes = [...new Set(loaded.map(({ nodes }) => nodes))]
  const points = sizes.map((size) => {
    const curve = loaded.filter(({ nodes }) => nodes === size)
    const of = curve.map(({ rounds }) => ({ x: medianOf(rounds, (r) => r.txPerSecond), y: medianOf(rounds, p99) }))
    // One node reaches its own p99 at its own load, whatever its other loads look like.
    return { x: size, y: size === 1 ? medianOf(one.rounds, (r) => r.txPerSecond) : throughputAt(limit, of) }
  })
  return { limit, points }
}

export function nodesTables({ costs, peak, loaded }: NodesMeasured, commit: string): Record<string, Measured> {
  const date = new Date().toISOString()
  const cpu = {
    title: 'CPU time per transaction',
    xName: 'nodes',
    yName: 'µs',
    points: costs.map(({ nodes, steady }) => ({ x: nodes, y: cpuOf(steady) }))
  }
  const { limit, points } = throughputs(loaded)
  const title = 'Throughput with several nodes'
  const table = {
    title,
    what: `The highest load at which the p99 is at most ${formatted(limit, 1)} ms: that of one node at ${COMPARED_LOAD * 100} % of its throughput. Calculated from the table above, between two loads by interpolation.`,
    head: ['nodes', 'tx/s', 'compared with one node'],
    rows: points.map(({ x, y }) => [String(x), formatted(y, 0), ratio(y / points[0]!.y)])
  }
  return {
    cpu: { date, commit, table: costsTable(costs), curve: cpu, raw: costs },
    peak: { date, commit, table: peakTable(peak), raw: peak },
    latency: { date, commit, table: latencyTable(loaded), raw: loaded },
    nodes: { date, commit, table, curve: { title, xName: 'nodes', yName: 'tx/s', points }, raw: null }
  }
}
