// Chooses the tables that leave busy stores. Transactions begin at the home of their table, so a new store gets no AT
// transactions until tables move there. Work (see work.ts) stands for bytes: nearly every request and lock message is
// logged.
import { isSameTable } from '../../homes/lock-layout.ts'
import { averageLoads, type NodeLoad, sum } from './node-loads.ts'
import type { Sample } from './rule.ts'
import { type Change, type Choose, type Placed, type PlanOptions, planMoves } from './spread-plan.ts'

/**
 * A store is relieved if it has this many times the average work. Below that, moves would cost more than they are
 * worth.
 */
const ABOVE_AVERAGE = 1.15
/** The share of its work that the busiest store must lose by a change of homes. */
const MIN_GAIN = 0.05
/** A store with less work is far from its limits. */
const MIN_WORK = 500

export interface StoresSituation {
  /** All samples have the same leaders. */
  readonly samples: readonly Sample['loads'][]
  readonly placed: readonly Placed[]
  /** How many further tables may leave their first homes. */
  readonly room: number
  readonly nodes: readonly NodeLoad[]
  storeOf(fragment: number): number
  isOpen(fragment: number): boolean
}

/** The loads of stores, in the form of those of nodes. `busy` is their share of all work (percent). */
export function storeLoads({ samples, storeOf, isOpen }: StoresSituation): NodeLoad[] {
  const byStore = samples.map(
    (loads) =>
      new Map([...loads].map(([fragment, load]) => [fragment, { ...load, leader: `store ${storeOf(fragment)}` }]))
  )
  const stores = averageLoads(byStore, isOpen)
  const total = sum(stores, ({ work }) => work) || 1
  return stores.map((store) => ({ ...store, busy: Math.round((100 * store.work) / total) }))
}

/** Chooses the fragment whose store, or node, has the least work, and counts the further work for the next choice. */
export function leastLoaded(loads: readonly NodeLoad[]): Choose {
  const planned = new Map(loads.map((load) => [load, load.work]))
  const ownerOf = (fragment: number) => loads.find(({ fragments }) => fragments.includes(fragment))
  const workAt = (fragment: number) => planned.get(ownerOf(fragment)!) ?? Number.MAX_VALUE
  return (fragments, work) => {
    const chosen = fragments.reduce((best, fragment) => (workAt(fragment) < workAt(best) ? fragment : best))
    const owner = ownerOf(chosen)
    if (owner) planned.set(owner, workAt(chosen) + work)
    return chosen
  }
}

export function planStoreMoves(situation: StoresSituation, options: PlanOptions = {}): Change[] {
  const { placed, room, nodes } = situation
  const stores = storeLoads(situation)
  const average = sum(stores, ({ work }) => work) / stores.length
  const most = Math.max(...stores.map(({ work }) => work))
  if (most <= Math.max(MIN_WORK, ABOVE_AVERAGE * average)) return []
  const spread = placed.filter(({ homes, move }) => homes.length > 1 && !move)
  const [change] = spread.flatMap((table) => otherHomes(table, stores, situation) ?? [])
  if (change) return [change]
  // One home in each store would be too few for a table that several nodes have to share.
  const isMovable = (table: NodeLoad['tables'][number]) =>
    !spread.some((one) => isSameTable(one, table) && one.homes.length >= stores.length)
  // The planner needs a difference of 10 in `busy`. With this scale, that is a fifth of the average work.
  const bins = stores.map((store) => ({
    ...store,
    busy: (50 * store.work) / average,
    tables: store.tables.filter(isMovable)
  }))
  const reason = ({ name }: NodeLoad) =>
    `${name} has ${stores.find((store) => store.name === name)!.busy} % of the work`
  return planMoves(bins, placed, 0, room, { ...options, choose: leastLoaded(nodes), reason })
}

/**
 * Lets each node of a spread table guard its share with a fragment in another store, if that helps the busiest store.
 * If nodes and stores cannot be matched that way, and all nodes have a share already, all their fragments get one.
 */
function otherHomes(table: Placed, stores: readonly NodeLoad[], { nodes }: StoresSituation): Change | null {
  const shareIn = ({ tables }: NodeLoad) => tables.find((one) => isSameTable(one, table))?.work ?? 0
  const each = sum(stores, shareIn) / table.homes.length
  const rest = stores.map((store) => ({ ...store, work: store.work - shareIn(store) }))
  const choose = leastLoaded(rest)
  const siblingsOf = (home: number) => nodes.find(({ fragments }) => fragments.includes(home))?.fragments ?? [home]
  const chosen = [...new Set(table.homes.map((home) => choose(siblingsOf(home), each)))]
  const isEverywhere = nodes.every(({ fragments }) => fragments.some((fragment) => table.homes.includes(fragment)))
  const candidates = [chosen, ...(isEverywhere ? [nodes.flatMap(({ fragments }) => fragments)] : [])]
  // Transactions begin at the homes, equally many at each node.
  const weightOf = (home: number, to: readonly number[]) =>
    1 / siblingsOf(home).filter((one) => to.includes(one)).length
  const mostWith = (to: readonly number[]) => {
    const workAt = (home: number) => (sum(stores, shareIn) * weightOf(home, to)) / sum(to, (one) => weightOf(one, to))
    return Math.max(
      ...rest.map(
        ({ work, fragments }) =>
          work +
          sum(
            to.filter((home) => fragments.includes(home)),
            workAt
          )
      )
    )
  }
  const busiest = stores.reduce((a, b) => (b.work > a.work ? b : a))
  const bar = (1 - MIN_GAIN) * Math.min(busiest.work, mostWith(table.homes))
  const to = candidates
    .find((homes) => homes.length >= table.homes.length && mostWith(homes) < bar)
    ?.sort((a, b) => a - b)
  if (!to) return null
  const { resourceId, rate } = table
  return { resourceId, table: table.table, to, rate, reason: `${busiest.name} has ${busiest.busy} % of the work` }
}
