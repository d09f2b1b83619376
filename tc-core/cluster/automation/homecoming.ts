// Decides when a table that has moved goes back to its first home. A spread table costs twice the CPU time and more
// messages, so it goes back soon. A table that has moved as a whole costs nothing, and can wait.
import { isSameTable, type PlacedTable, type TableName } from '../../homes/lock-layout.ts'
import { settingsOf } from '../metadata/cluster-settings.ts'
import type { ClusterState } from '../metadata/cluster-state.ts'
import { averageLoads, sum } from './node-loads.ts'
import type { Sample } from './rule.ts'
import { MIN_NODES } from './spread-plan.ts'
import { rateOf, rowsOf } from './work.ts'

/**
 * Shares of the rate that one node carried when the table left it. Below the first, a table is quiet. Below the second,
 * it is slower than before.
 */
const QUIET = 0.25
const SLOWER = 0.9
/**
 * Homes that are at least this busy (percent) have all the demand that they can take. Spreading then pays only if they
 * reach `gain` times the rate of one node.
 */
const SATURATED = { busy: 90, gain: 1.05 }

/** The time that a table spends away from its first home. Times are in ms. */
interface Absence {
  table: PlacedTable
  /** When the table got its present homes. */
  placedAt: number
  /**
   * This absence began soon after the previous one. The load comes in waves then, so the table stays away to wait for
   * the next wave.
   */
  isRepeated: boolean
  /**
   * Rows per branch before the move; NaN if this node has not seen that time. The rate is derived from rows, because
   * after the move each home counts the same branch.
   */
  readonly rows: number
  /** The CPU limit of the nodes at the time of the move. With a higher limit, a node carries more. */
  readonly cores: number
  /** Spreading has paid off, or this node has not seen how the absence began. */
  hasKeptUp: boolean
  /** The table is spread and in demand, but spreading has never paid off. Null until this node has judged that. */
  isInVain: boolean | null
  /** Since when one node could carry the table. */
  fitsSince: number | null
  endedAt: number | null
  /** The table's rate was compared again after its return home. */
  isReviewed?: boolean
}

export class Homecoming {
  /** Includes the absences that have ended within the last `closeAfter`. */
  #absences: Absence[] = []
  #now = 0
  #lastLoads: Sample['loads'] = new Map()

  /** @param samples the latest ones, if they all show the present leaders and homes. Otherwise empty */
  observe({ now, loads }: Sample, samples: readonly Sample['loads'][], state: ClusterState): void {
    const { closeAfter } = settingsOf(state.settings)
    const ended = new Set(this.#absences)
    const current = state.layout.tables.map((table) => {
      const known = this.#find(table)
      if (known) ended.delete(known)
      const absence = known?.endedAt === null ? known : this.#begin(table, now, known !== undefined)
      if (absence.table !== table) Object.assign(absence, { table, placedAt: now, fitsSince: null })
      if (table.move?.to.length && !absence.hasKeptUp) absence.isInVain = null
      if (samples.length > 0 && !table.move) judge(absence, now, samples, state)
      return absence
    })
    for (const absence of ended) if (samples.length > 0 && !absence.isReviewed) review(absence, samples)
    this.#now = now
    if (state.layout.tables.every(({ move }) => !move)) this.#lastLoads = loads
    this.#absences = [...current, ...[...ended].filter((one) => now - (one.endedAt ??= now) < closeAfter * 1_000)]
  }

  #begin(table: PlacedTable, placedAt: number, isRepeated: boolean): Absence {
    const rows = rowsOf(table, this.#lastLoads.values()) / rateOf(table, this.#lastLoads.values())
    return {
      table,
      placedAt,
      isRepeated,
      rows,
      cores: coresIn(this.#lastLoads),
      hasKeptUp: !table.move,
      isInVain: null,
      fitsSince: null,
      endedAt: null
    }
  }

  #find(table: TableName): Absence | undefined {
    return this.#absences.find((one) => isSameTable(one.table, table))
  }

  /** For how long a table has had its present homes (ms). */
  stayOf(table: TableName): number {
    return this.#now - (this.#find(table)?.placedAt ?? this.#now)
  }

  /** Whether spreading has lately slowed the table down, as it does if the nodes share their cores. */
  wasSpreadInVain(table: TableName): boolean {
    const absence = this.#find(table)
    // Another node may have sent the table home before this one had enough samples.
    return absence !== undefined && (absence.isInVain ?? absence.endedAt !== null)
  }

  /** Why the table should go home now, as a text for the event; null if it stays. */
  reasonFor(table: PlacedTable, state: ClusterState): string | null {
    const { closeAfter } = settingsOf(state.settings)
    const { fitsSince = null, isInVain, isRepeated } = this.#find(table) ?? {}
    if (isInVain) return 'spreading has not raised its rate'
    const isCostly = isSpreadForNodes(table, state)
    // A node that has been replaced may be back soon.
    const nodes = state.named('member').length + state.named('replaced').length
    if (isCostly && nodes < MIN_NODES) return `spreading does not pay with fewer than ${MIN_NODES} nodes`
    if (fitsSince === null || this.#now - fitsSince < (isCostly && !isRepeated ? 0 : closeAfter * 1_000)) return null
    return isCostly ? 'one node can carry it again' : `it has been quiet for ${closeAfter} s`
  }
}

/** With several stores, a table may be spread to relieve a store, however little its nodes have to do. */
function isSpreadForNodes({ homes }: PlacedTable, { stores }: ClusterState): boolean {
  return homes.length > 1 && stores.count === 1
}

function coresIn(loads: Sample['loads']): number {
  return Math.min(1, ...[...loads.values()].map(({ cores }) => cores))
}

function judge(absence: Absence, now: number, samples: readonly Sample['loads'][], state: ClusterState): void {
  const { table, rows } = absence
  const rateIn = (loads: Sample['loads']) =>
    rows > 0 ? rowsOf(table, loads.values()) / rows : rateOf(table, loads.values())
  const rate = Math.max(...samples.map(rateIn))
  const isQuiet = rate <= QUIET * table.rate
  const growth = Math.max(1, coresIn(samples[0]!) / absence.cores)
  // The earlier waves were too much only for a node with less CPU time.
  if (growth > 1) absence.isRepeated = false
  const ofOneNode = table.rate * growth
  const isSlower = rate < SLOWER * ofOneNode
  // The rate before the move says too little if the node had less CPU time then, so the table's present cost counts
  // too.
  const isLight = samples.every((loads) => costOf(table, loads) < settingsOf(state.settings).spreadAbove)
  const fits = isQuiet || (isSpreadForNodes(table, state) && (isSlower || isLight))
  absence.fitsSince = fits ? (absence.fitsSince ?? now) : null
  const isSpread = table.homes.length > 1
  const isSaturated = samples.every((loads) =>
    table.homes.every((home) => (loads.get(home)?.busy ?? 0) >= SATURATED.busy)
  )
  absence.hasKeptUp ||= isSpread && (isSaturated ? rate >= SATURATED.gain * ofOneNode : !isSlower)
  absence.isInVain = isSpread && !absence.hasKeptUp && !isQuiet
}

/** If the rate stays low at home too, the demand has fallen, and spreading was not at fault. */
function review(absence: Absence, samples: readonly Sample['loads'][]): void {
  const { table } = absence
  absence.isReviewed = true
  if (samples.every((loads) => rateOf(table, loads.values()) < SLOWER * table.rate)) absence.isInVain = false
}

/** What all nodes together spend on a table (percent of one node). */
function costOf(table: TableName, loads: Sample['loads']): number {
  const nodes = averageLoads([loads], () => true)
  return sum(
    nodes,
    ({ busy, work, tables }) => (busy * (tables.find((one) => isSameTable(one, table))?.work ?? 0)) / (work || 1)
  )
}
