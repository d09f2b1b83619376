// Chooses the tables that leave busy nodes: a pure function of the loads. A whole table is better off than a spread
// one, because its transactions begin at its home and send no lock messages. So a table is spread only if it is too
// much for any node, or no move helps.
import { type Homes, isSameTable, type PlacedTable, type TableName } from '../../homes/lock-layout.ts'
import { type NodeLoad, sum, type TableWork } from './node-loads.ts'

export interface Placed extends PlacedTable {
  /**
   * False if the table has moved lately. It then does not move again as a whole, so that a wrong estimate cannot send
   * it back and forth.
   */
  readonly isSettled: boolean
}

export interface Change extends TableName {
  readonly to: Homes
  /** See PlacedTable. */
  readonly rate: number
  /** Why the table moves, as a text for the event. */
  readonly reason: string
}

/** Picks one of a node's fragments as the home for this amount of work. */
export type Choose = (fragments: readonly number[], work: number) => number

/** store-plan.ts plans for stores as if they were nodes. */
export interface PlanOptions {
  readonly choose?: Choose
  /** The fewest nodes over which a table may be spread. Default: 2. */
  leastHomes?(table: TableName): number
  /** Why the node needs help, as a text for the event. */
  reason?(busy: NodeLoad): string
}

/**
 * A spread table costs twice the CPU time, and all nodes also follow more logs. With fewer nodes, nothing is gained.
 */
export const MIN_NODES = 4
/** A node with less work (see work.ts) is busy with something else. */
const MIN_WORK = 500
/** A node is relieved if it has this many times the average work. */
const ABOVE_AVERAGE = 1.1
/** A node can help only if it is less busy by at least this much (percent of its time). */
const DIFFERENCE = 10
/** The share of its work that a node must lose by a move. With less, a table could move back and forth. */
const MIN_GAIN = 0.05
/** The share of a node's work above which a table is spread, and above which a spread one gets more homes. */
const ALONE = 0.5
const STILL_HEAVY = 0.15
/**
 * A branch with more rows than this would ask most homes of a spread table, so that none of them would have less to do.
 */
const MAX_ROWS = 8
export const MAX_CHANGES = 16

/**
 * @param placed the tables that have moved before
 * @param busyAbove nodes below it (percent) need no help
 * @param room how many further tables may leave their first homes
 */
export function planMoves(
  nodes: readonly NodeLoad[],
  placed: readonly Placed[],
  busyAbove: number,
  room: number,
  options: PlanOptions = {}
): Change[] {
  const limit = Math.max(MIN_WORK, (ABOVE_AVERAGE * sum(nodes, ({ work }) => work)) / nodes.length)
  const plan = new Plan(nodes, placed, room, options)
  for (const node of nodes.filter(({ busy }) => busy >= busyAbove).sort((a, b) => b.work - a.work))
    while (plan.changes.length < MAX_CHANGES && plan.workOf(node) > limit && plan.relieve(node, limit));
  return plan.changes
}

class Plan {
  readonly changes: Change[] = []
  readonly #nodes: readonly NodeLoad[]
  readonly #placed: readonly Placed[]
  readonly #options: PlanOptions
  #room: number
  /** What each node will have to do after the changes. */
  readonly #work: Map<NodeLoad, number>

  constructor(nodes: readonly NodeLoad[], placed: readonly Placed[], room: number, options: PlanOptions) {
    this.#options = options
    this.#nodes = nodes
    this.#placed = placed
    this.#room = room
    this.#work = new Map(nodes.map((node) => [node, node.work]))
  }

  workOf(node: NodeLoad): number {
    return this.#work.get(node)!
  }

  /** Adds the change that helps this node most. Returns false if there is none. */
  relieve(node: NodeLoad, limit: number): boolean {
    const helpers = this.#nodes
      .filter(({ busy, fragments }) => busy <= node.busy - DIFFERENCE && fragments.length > 0)
      .sort((a, b) => this.workOf(a) - this.workOf(b))
    const tables = node.tables.filter((table) => this.#canMove(table)).sort((a, b) => b.work - a.work)
    const [heaviest] = tables
    if (helpers.length === 0 || !heaviest) return false
    const move = () => this.#move(node, tables, helpers[0]!)
    const spread = () => this.#spread(node, heaviest, helpers)
    return heaviest.work > limit ? spread() || move() : move() || spread()
  }

  #canMove(table: TableName): boolean {
    const placed = this.#placed.find((one) => isSameTable(one, table))
    return (placed ? !placed.move : this.#room > 0) && !this.changes.some((one) => isSameTable(one, table))
  }

  #move(node: NodeLoad, tables: readonly TableWork[], helper: NodeLoad): boolean {
    const gainOf = ({ work }: TableWork) => Math.min(work, this.workOf(node) - this.workOf(helper) - work)
    const movable = tables.filter((one) => this.#holdersOf(one).length === 1 && this.#isWholeAndSettled(one))
    const [table] = movable.sort((a, b) => gainOf(b) - gainOf(a))
    // The gains of light tables add up, if each move leaves the helper with less work than the node. Then none of them
    // moves back.
    const light = sum(movable, (one) => (gainOf(one) === one.work ? one.work : 0))
    if (!table || Math.max(gainOf(table), light) < MIN_GAIN * this.workOf(node)) return false
    this.#add(node, table, [helper])
    return true
  }

  /**
   * Spreads the table over twice as many nodes. The last step takes all nodes, so that a few are not left without their
   * share.
   */
  #spread(node: NodeLoad, table: TableWork, helpers: readonly NodeLoad[]): boolean {
    const holders = this.#holdersOf(table).filter(({ fragments }) => fragments.length > 0)
    const least = holders.length > 1 ? STILL_HEAVY : ALONE
    if (table.work < least * this.workOf(node) || table.rows > MAX_ROWS * table.branches) return false
    if (helpers.every((helper) => holders.includes(helper))) return false
    const others = this.#nodes
      .filter((one) => !holders.includes(one) && one.fragments.length > 0)
      .sort((a, b) => this.workOf(a) - this.workOf(b))
    const leastHomes = this.#options.leastHomes?.(table) ?? 2
    if (holders.length + others.length < leastHomes) return false
    const more = Math.max(leastHomes - holders.length, holders.length)
    const isLast = 3 * (holders.length + more) >= 2 * (holders.length + others.length)
    this.#add(node, table, [...holders, ...(isLast ? others : others.slice(0, more))])
    return true
  }

  #isWholeAndSettled(table: TableName): boolean {
    const placed = this.#placed.find((one) => isSameTable(one, table))
    return !placed || (placed.homes.length === 1 && placed.isSettled)
  }

  /** The nodes that have locked rows of the table. */
  #holdersOf(table: TableName): NodeLoad[] {
    return this.#nodes.filter(({ tables }) => tables.some((one) => isSameTable(one, table)))
  }

  #add(busy: NodeLoad, { resourceId, table, branches }: TableWork, to: readonly NodeLoad[]): void {
    const name = { resourceId, table }
    const shareAt = ({ tables }: NodeLoad) => tables.find((one) => isSameTable(one, name))?.work ?? 0
    const work = sum(this.#nodes, shareAt)
    for (const node of this.#nodes)
      this.#work.set(node, this.workOf(node) - shareAt(node) + (to.includes(node) ? work / to.length : 0))
    const placed = this.#placed.find((one) => isSameTable(one, name))
    if (!placed) this.#room--
    const { choose = ([first]) => first!, reason: why } = this.#options
    const reason = `${why?.(busy) ?? `${busy.name} is busy for ${busy.busy} % of the time`}, and locks its rows for ${Math.round(branches)} branches/s`
    const homes = to.map(({ fragments }) => choose(fragments, work / to.length)).sort((a, b) => a - b)
    // The rate that one node has carried.
    const rate = placed && placed.homes.length > 1 ? placed.rate : Math.round(branches)
    this.changes.push({ ...name, to: homes, rate, reason })
  }
}
