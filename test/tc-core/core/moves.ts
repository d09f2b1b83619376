// The cluster log of a simulated world, as far as it moves the only table. Leaders learn of it late, each at its own time.
import { MoveBegun, TablePlacement } from '../../../tc-core/cluster/metadata/table-placement.ts'
import { FIRST_LAYOUT, type Layout, LockLayout, type TableMove } from '../../../tc-core/homes/lock-layout.ts'
import { TABLE } from './clients.ts'
import type { Leader } from './leaders.ts'
import type { Random } from './random.ts'

interface Around {
  readonly random: Random
  readonly leaders: readonly Leader[]
  elapse(ms: number): void
  tell(text: () => string): void
}

export class Moves {
  readonly #world: Around
  readonly #fragments: number
  readonly #placement = new TablePlacement()
  /** By version. */
  readonly #layouts: Layout[] = [FIRST_LAYOUT]
  /** The version that the next leader knows; default: any of the last ones. */
  nextKnows: number | null = null

  constructor(world: Around, fragments: number) {
    this.#world = world
    this.#fragments = fragments
  }

  get current(): TableMove | null {
    return this.#placement.tables[0]?.move ?? null
  }

  /** The layout for a new leader. */
  known(): LockLayout {
    const { version } = this.#placement
    const known = this.nextKnows ?? (version === 0 ? 0 : Math.max(0, version - this.#world.random.below(4)))
    this.nextKnows = null
    return new LockLayout(this.#layouts[known])
  }

  begin(to: readonly number[]): void {
    this.#placement.begin({ type: MoveBegun.code, resourceId: 'r', table: TABLE, to, rate: 0 }, this.#fragments)
    this.#changed(`the table moves to [${to}]`)
  }

  /** Ends the move if all old homes say so. The word of a deposed leader counts too. */
  end(): boolean {
    const move = this.current
    const hasReported = (home: number) =>
      this.#world.leaders.some(({ core: { state } }) => state.fragment === home && state.drained.has(move!.version))
    if (!move?.from.every(hasReported)) return false
    this.#placement.end(move.version)
    this.#changed('the move ends')
    return true
  }

  #changed(what: string): void {
    const { version, tables } = this.#placement
    this.#layouts.push({ version, tables })
    this.#world.tell(() => `layout ${version}: ${what}`)
  }

  learn(...leaders: readonly Leader[]): void {
    for (const leader of leaders) {
      if (!leader.core.settings.layout.adopt(this.#layouts.at(-1)!)) continue
      this.#world.tell(() => `the leader of fragment ${leader.log.fragment} of term ${leader.term} reads the layout`)
      leader.input({ kind: 'layout' })
    }
  }

  step(): void {
    const { random, leaders } = this.#world
    const chance = random.next()
    if (chance < 0.3) this.learn(random.pick(leaders))
    else if (chance < 0.6) this.#world.elapse(random.below(200))
    else if (this.current) this.end()
    else if (chance < 0.8)
      this.begin([...new Set(Array.from({ length: random.below(3) }, () => random.below(this.#fragments)))])
  }

  /** A step toward the end of the move, without faults. */
  finish(): void {
    this.end()
    this.learn(...this.#world.leaders)
  }
}
