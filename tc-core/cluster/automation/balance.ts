// Balancing by load: the lead of a fragment moves from the busiest node to a quieter one that has a replica.

import { settingsOf } from '../metadata/cluster-settings.ts'
import { type ClusterState, Placed } from '../metadata/cluster-state.ts'
import type { AutomationRule, Proposal, Sample } from './rule.ts'
import { workOf } from './work.ts'

export interface BalanceLimits {
  /** A node with fewer requests per second is not busy, however quiet the others are. */
  readonly minRequests: number
  /**
   * The share of its load that the busiest node must lose by a move. With less, a fragment could move back and forth.
   */
  readonly minGain: number
  /**
   * A move is based on at least `samples` samples that cover `window` ms, all taken after the last change of a leader.
   */
  readonly samples: number
  readonly window: number
}

const LIMITS: BalanceLimits = { minRequests: 500, minGain: 0.05, samples: 12, window: 60_000 }
/**
 * Gateways begin transactions in batches, each in another fragment, so the load of a fragment varies a lot. A gain
 * counts only as far as it exceeds this many standard errors.
 */
const STANDARD_ERRORS = 4

/** Requests per second of each fragment at one moment, with the lock messages of other fragments. */
interface Row {
  readonly at: number
  readonly requests: ReadonlyMap<number, number>
}

interface Move {
  readonly fragment: number
  readonly to: string
  /** By how many requests per second the move lowers the load of the busier of the two nodes. */
  readonly gain: number
}

export class Balance implements AutomationRule {
  readonly #limits: BalanceLimits
  #leaders: ReadonlyMap<number, string> = new Map()
  #silent: ReadonlyMap<string, number> = new Map()
  /** The newest last. */
  readonly #rows: Row[] = []

  constructor(limits: Partial<BalanceLimits> = {}) {
    this.#limits = { ...LIMITS, ...limits }
  }

  observe({ now, loads, silent }: Sample): void {
    this.#silent = silent
    const rows = this.#rows
    const isSame =
      loads.size === this.#leaders.size &&
      [...loads].every(([fragment, { leader }]) => leader === this.#leaders.get(fragment))
    this.#leaders = new Map([...loads].map(([fragment, { leader }]) => [fragment, leader]))
    // A new leader has counted only during a part of its first sample.
    if (!isSame) rows.length = 0
    else rows.push({ at: now, requests: new Map([...loads].map(([fragment, load]) => [fragment, workOf(load)])) })
    while (rows.length > this.#limits.samples && now - rows[1]!.at >= this.#limits.window) rows.shift()
  }

  propose(state: ClusterState): Proposal | null {
    const { balanceAbove } = settingsOf(state.settings)
    const nodes = state.named('member').filter((name) => !this.#silent.has(name))
    if (balanceAbove === 0 || nodes.length < 2 || !this.#isSettled(state)) return null
    const loads = new Map(nodes.map((name) => [name, this.#loadsOf(name)]))
    const averages = nodes.map((name) => mean(loads.get(name)!))
    const most = Math.max(...averages)
    const busiest = nodes[averages.indexOf(most)]!
    const average = mean(averages)
    if (most < this.#limits.minRequests || most <= average * (1 + balanceAbove / 100)) return null
    const move = this.#bestMove(state, busiest, loads)
    if (!move || move.gain < this.#limits.minGain * most) return null
    const { fragment, to } = move
    const others = state.candidatesOf(fragment).filter((name) => name !== to)
    const more = Math.round((most / average - 1) * 100)
    const text = `${busiest} has ${Math.round(most)} requests/s, ${more} % more than the average: ${to} leads the fragment now`
    return {
      effects: [{ type: Placed.code, fragment, nodes: [to, ...others].join() }],
      event: { event: 'balance', subject: `fragment ${fragment}`, text }
    }
  }

  /**
   * Whether each fragment has had its preferred leader for a whole window. Then the last move is complete, and all
   * nodes are up.
   */
  #isSettled(state: ClusterState): boolean {
    const { samples, window } = this.#limits
    const rows = this.#rows
    if (rows.length < samples || rows.at(-1)!.at - rows[0]!.at < window) return false
    return Array.from({ length: state.total }, (_, fragment) => fragment).every((fragment) => {
      const preferred = state.candidatesOf(fragment).find((name) => !this.#silent.has(name))
      return preferred !== undefined && preferred === this.#leaders.get(fragment)
    })
  }

  /** The load of a node in each row. */
  #loadsOf(name: string): number[] {
    const led = [...this.#leaders].flatMap(([fragment, leader]) => (leader === name ? fragment : []))
    return this.#rows.map(({ requests }) => led.reduce((sum, fragment) => sum + requests.get(fragment)!, 0))
  }

  /** The move that helps most. */
  #bestMove(state: ClusterState, busiest: string, loads: ReadonlyMap<string, readonly number[]>): Move | null {
    let best: Move | null = null
    const busy = loads.get(busiest)!
    for (const [fragment, leader] of this.#leaders) {
      if (leader !== busiest) continue
      const moving = this.#rows.map(({ requests }) => requests.get(fragment)!)
      for (const to of state.candidatesOf(fragment)) {
        const quiet = loads.get(to)
        if (to === busiest || !quiet) continue
        const gain = lowerBoundOfMean(busy.map((load, i) => load - Math.max(load - moving[i]!, quiet[i]! + moving[i]!)))
        if (best === null || gain > best.gain) best = { fragment, to, gain }
      }
    }
    return best
  }
}

function mean(list: readonly number[]): number {
  return list.reduce((sum, value) => sum + value, 0) / list.length
}

/** The part of the mean that is not due to chance. */
function lowerBoundOfMean(list: readonly number[]): number {
  const middle = mean(list)
  const variance = list.reduce((sum, value) => sum + (value - middle) ** 2, 0) / (list.length - 1)
  return middle - STANDARD_ERRORS * Math.sqrt(variance / list.length)
}
