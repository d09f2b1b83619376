// A fault in which one node misses a whole move of a table, if reads may be stale. Then transactions want the same rows at the old home and at the new one.
import { MoveBegun } from '../../tc-core/cluster/metadata/table-placement.ts'
import { FENCE_DELAY_MS } from '../../tc-core/core/locking/drain.ts'
import type { PlacedTable } from '../../tc-core/homes/lock-layout.ts'
import { both, clusterLogAt, crash, cutRoutes, endAll, type Fault, type Node, type Stage } from './stage.ts'

const TABLE = 'missed'
const ROWS = 3
const POLL_MS = 30

/** What else goes wrong. */
const TWISTS = [
  'nothing',
  'the blind node takes over the old home',
  'its questions are lost',
  'the fence is lost'
] as const

export const missedMove: Fault = (stage) => {
  const { cluster, random } = stage
  const { fragments } = cluster.options
  if (fragments < 2) return { text: 'no table can move' }
  const twist = random.pick(TWISTS)
  const move = new MissedMove(stage, random.below(fragments))
  void move.run(twist)
  return { text: `a node will miss a move, and then: ${twist}`, end: () => move.end() }
}

const isMoving = ({ table, move }: PlacedTable) => table === TABLE && Boolean(move)

class MissedMove {
  readonly #stage: Stage
  readonly #old: number
  readonly #ends: (() => void)[] = []
  #isOver = false

  constructor(stage: Stage, old: number) {
    this.#stage = stage
    this.#old = old
  }

  end(): void {
    this.#isOver = true
    endAll(...this.#ends)
  }

  async run(twist: (typeof TWISTS)[number]): Promise<void> {
    const { cluster, kv, random } = this.#stage
    const old = this.#old
    await this.#moveTo(old, cluster.leaderOf(old))
    const home = cluster.leaderOf(old)
    const blind = random.pick(cluster.nodes.filter((node) => node !== home))
    // By then it has read the first move.
    await this.#sleep(100)
    this.#ends.push(kv.freezeReads(blind.host, '{sim:meta}'))
    if (twist === 'the fence is lost') void this.#loseFence(home)
    await this.#moveTo((old + 1) % cluster.options.fragments, home)
    if (twist === 'the fence is lost' || twist === 'the blind node takes over the old home') {
      this.#ends.push(crash(home, false).end)
      await this.#sleep(200)
    }
    if (twist === 'its questions are lost') this.#ends.push(cutRoutes(this.#stage, both(blind.host, home.host), '').end)
    for (let n = 0; n < 8 * ROWS; n++) void random.pick(this.#stage.apps).hold(`${n % ROWS}`, 10 * n, 500, TABLE)
    await this.#sleep(250)
    if (twist === 'its questions are lost') this.#ends.push(crash(blind, false).end)
  }

  /** The records of the old home are lost from shortly before its fence. Any earlier, and it would be deposed before it can report. */
  async #loseFence({ machine, process }: Node): Promise<void> {
    const { kv } = this.#stage
    while (!process?.log.state.layout.tables.some(isMoving)) await this.#sleep(POLL_MS)
    await this.#sleep(FENCE_DELAY_MS - 2 * POLL_MS)
    kv.isLost = (from, key) => from === machine && key.startsWith(`{sim:${this.#old}}:e:`)
    this.#ends.push(() => void (kv.isLost = () => false))
  }

  /** Resolves when the move has ended. */
  async #moveTo(fragment: number, by: Node): Promise<void> {
    const log = clusterLogAt(this.#stage, by)
    const move = {
      type: MoveBegun.code,
      resourceId: this.#stage.resources[0]!,
      table: TABLE,
      to: [fragment],
      rate: 0
    } as const
    const isUnderWay = () => log.state.layout.tables.some(isMoving)
    await log.change(({ fragments }) => (fragments === 0 || isUnderWay() || this.#isOver ? [] : [move]))
    do await this.#sleep(POLL_MS).then(() => log.readOn())
    while (isUnderWay())
    await this.#sleep(0)
  }

  /** Never resolves if the fault is over by then. */
  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#stage.time.after(ms, () => this.#isOver || resolve()))
  }
}
