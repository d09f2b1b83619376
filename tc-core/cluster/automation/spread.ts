// Moves tables away from busy nodes and stores, spreads those that keep a node busy alone, and sends them back when they are quiet. spread-plan.ts chooses them.

import { MAX_PLACED_TABLES, type PlacedTable } from '../../link/lock-layout.ts'
import { MOVES_PROTOCOL } from '../../link/protocol.ts'
import { settingsOf } from '../metadata/cluster-settings.ts'
import type { ClusterState } from '../metadata/cluster-state.ts'
import { MoveBegun } from '../metadata/table-placement.ts'
import { nameOfHomes, nameOfTable } from './move-ends.ts'
import { averageLoads } from './node-loads.ts'
import type { AutomationRule, Proposal, Sample } from './rule.ts'
import { type Change, planMoves } from './spread-plan.ts'
import { leastLoaded, planStoreMoves, storeLoads } from './store-plan.ts'
import { rateOf } from './work.ts'

/** A move is based on so many samples with the same leaders and the same layout: a short peak passes. */
const SAMPLES = 3
/** Samples that still show the time before a change: the others arrive up to one sample late. */
const OUTDATED = 2
/** A table is quiet below this share of the locks with which it left its first home. */
const QUIET = 0.25

export class Spread implements AutomationRule {
  /** The leaders and the layout to which the samples belong. */
  #situation = ''
  #version = 0
  /** The newest last. */
  #samples: Sample['loads'][] = []
  #now = 0
  /** For each table that has moved: since when it is where it is, and since when it is quiet (ms). */
  #since = new Map<PlacedTable, { readonly placed: number; readonly quiet: number | null }>()

  observe({ now, loads }: Sample, { layout, total }: ClusterState): void {
    const leaders = Array.from({ length: total }, (_, fragment) => loads.get(fragment)?.leader)
    const situation = `${layout.version} ${leaders}`
    // Without a leader, loads are not known, and no move could end.
    const isSteady = situation === this.#situation && !leaders.includes(undefined)
    this.#samples = isSteady ? [...this.#samples, loads].slice(-SAMPLES - OUTDATED) : [loads]
    this.#situation = situation
    this.#version = layout.version
    this.#now = now
    const since = layout.tables.map((table) => {
      const { placed = now, quiet = null } = this.#since.get(table) ?? {}
      const isQuiet = !table.move && rateOf(table, loads.values()) <= table.rate * QUIET
      return [table, { placed, quiet: isQuiet ? (quiet ?? now) : null }] as const
    })
    this.#since = new Map(since)
  }

  propose(state: ClusterState): Proposal | null {
    // Another node may have acted on the same observations.
    if (
      state.protocol < MOVES_PROTOCOL ||
      state.layout.version !== this.#version ||
      this.#samples.length < SAMPLES + OUTDATED
    )
      return null
    return this.#relieve(state) ?? this.#sendBack(state)
  }

  #relieve(state: ClusterState): Proposal | null {
    const { spreadAbove, closeAfter } = settingsOf(state.settings)
    if (spreadAbove === 0) return null
    const tables = [...this.#since].map(([table, { placed }]) => ({
      ...table,
      isSettled: this.#now - placed >= closeAfter * 1_000
    }))
    const isOpen = (fragment: number) => fragment < state.total && !state.closed.has(fragment)
    const nodes = averageLoads(this.#samples.slice(OUTDATED), isOpen).filter(
      ({ name }) => state.members.get(name)?.role === 'member'
    )
    const room = MAX_PLACED_TABLES - tables.length
    const storeOf = (fragment: number) => state.stores.of(fragment)
    const stores = { samples: this.#samples.slice(OUTDATED), placed: tables, room, nodes, storeOf, isOpen }
    const forNodes = planMoves(nodes, tables, spreadAbove, room, { choose: leastLoaded(storeLoads(stores)) })
    const changes = forNodes.length > 0 ? forNodes : planStoreMoves(stores)
    if (changes.length === 0) return null
    return proposalOf(changes.some(({ to }) => to.length > 1) ? 'spread' : 'move', changes)
  }

  #sendBack({ settings }: ClusterState): Proposal | null {
    const { closeAfter } = settingsOf(settings)
    const [table] =
      [...this.#since].find(([, { quiet }]) => quiet !== null && this.#now - quiet >= closeAfter * 1_000) ?? []
    return table ? proposalOf('join', [{ ...table, to: [], reason: `it has been quiet for ${closeAfter} s` }]) : null
  }
}

function proposalOf(event: string, changes: readonly Change[]): Proposal {
  return {
    effects: changes.map(({ resourceId, table, to, rate }) => ({ type: MoveBegun.code, resourceId, table, to, rate })),
    event: {
      event,
      subject: changes.map(nameOfTable).join(', '),
      text: changes.map(({ table, to, reason }) => `${table} moves to ${nameOfHomes(to)}: ${reason}`).join('; ')
    }
  }
}
