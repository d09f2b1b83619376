// What a service knows of phase one of its actions in a transaction, for operators: which took the time, which are
// still running, and which has failed.
import type { Clock } from '../../../tc-core/base/runtime.ts'
import { MAX_SUCCEEDED } from '../../../tc-core/wire/action-facts.ts'

/** Further actions are not logged, and their time counts as that of the service. */
export const MAX_ACTIONS = 100
/** Quicker actions would only fill the report (ms). */
const MIN_MS = 10
/** How far a chain of causes is followed. */
const MAX_DEPTH = 4

export interface LoggedAction {
  readonly name: string
  readonly isStep: boolean
  /** Phase one of another action has called it. */
  readonly isNested: boolean
}

interface Run extends LoggedAction {
  readonly start: number
  /** Infinity while the handler runs. */
  end: number
}

export class ActionLog {
  readonly #clock: Pick<Clock, 'steady'>
  readonly #runs = new Set<Run>()
  readonly #failures: { readonly action: LoggedAction; readonly error: unknown }[] = []
  readonly #unreported: { readonly branchId: bigint; readonly report: () => void }[] = []

  constructor(clock: Pick<Clock, 'steady'>) {
    this.#clock = clock
  }

  get isEmpty(): boolean {
    return this.#runs.size === 0
  }

  get running(): string[] {
    return [...this.#runs].filter(({ end }) => end === Infinity).map(({ name }) => name)
  }

  async run<T>(action: LoggedAction, handler: () => Promise<T>): Promise<T> {
    const run = { ...action, start: this.#clock.steady(), end: Infinity }
    if (this.#runs.size < MAX_ACTIONS) this.#runs.add(run)
    try {
      return await handler()
    } catch (error) {
      if (this.#failures.push({ action, error }) > MAX_ACTIONS) this.#failures.shift()
      throw error
    } finally {
      run.end = this.#clock.steady()
      if (run.end - run.start < MIN_MS) this.#runs.delete(run)
    }
  }

  /** Names the action whose handler has first thrown this error or one of its causes, such as `step charge`. */
  thatThrew(thrown: unknown): string | undefined {
    const chain = [thrown]
    while (chain.length < MAX_DEPTH && chain.at(-1) instanceof Error) chain.push((chain.at(-1) as Error).cause)
    const action = this.#failures.find(({ error }) => error !== undefined && chain.includes(error))?.action
    return action && `${action.isStep ? 'step' : 'action'} ${action.name}`
  }

  /**
   * Divides a time among the actions that were running, backwards from its end. Of parallel actions, the time goes to
   * the one that ended last, and an action gets none while another is nested in it. A part without a name is a gap.
   */
  *between(start: number, end: number): Generator<{ readonly name: string | undefined; readonly from: number }> {
    const ranked = [...this.#runs].sort((a, b) => Number(b.isNested) - Number(a.isNested) || b.end - a.end)
    for (let at = end; at > start && ranked.some((run) => run.start < at && run.end > start);) {
      const index = ranked.findIndex((run) => run.start < at && at <= run.end)
      const rivals = ranked.slice(0, index < 0 ? undefined : index).filter((run) => run.end < at)
      at = Math.max(start, ranked[index]?.start ?? start, ...rivals.map((run) => run.end))
      yield { name: ranked[index]?.name, from: at }
    }
  }

  /**
   * Notes a branch whose phase one has succeeded, and which does not report that itself.
   * @param report tells the coordinator in a request of its own
   */
  noteUnreported(branchId: bigint, report: () => void): void {
    if (this.#unreported.length < MAX_SUCCEEDED) this.#unreported.push({ branchId, report })
  }

  /**
   * Reports those successes now, at the transaction's timeout. Otherwise operators would be told that these branches
   * were still running. The request for the rollback cannot carry them, because the coordinator may have ended the
   * transaction before it arrives.
   */
  reportUnreported(): void {
    for (const { report } of this.#unreported.splice(0)) report()
  }

  /** The ids of those branches, for the next registration. */
  takeUnreported(): string[] | undefined {
    return this.#unreported.length > 0 ? this.#unreported.splice(0).map(({ branchId }) => String(branchId)) : undefined
  }
}
