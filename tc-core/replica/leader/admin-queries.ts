// Answers what operators ask a leader: from its state, without a log record, or from the history. Actions go to the
// fragment like any request.

import type { Clock } from '../../base/runtime.ts'
import type { Fragment } from '../../core/fragment.ts'
import type { LeaderView, Sliced } from '../../core/inspect/leader-view.ts'
import { answerQuestion, BadQuestion, type Live, readQuestion } from '../../core/inspect/question.ts'
import type { CountQuery } from '../../counts/report.ts'
import { type Catalog, reachOf } from '../../history/catalog.ts'
import type { LeaderCounts } from '../../history/counts/leader-counts.ts'
import type { BeginLimit, FragmentAnswers, FragmentRequest } from '../../operator/operator.ts'
import { SliceScheduler } from './slice-scheduler.ts'

/** The ended transactions of a fragment. */
export interface History {
  list(question: Extract<FragmentRequest, { ask: 'history' }>): Promise<FragmentAnswers['history']>
  catalog?(): Promise<Catalog>
  /** Null if the transaction is not known. */
  transaction(xid: string): Promise<FragmentAnswers['transaction']['transaction']>
}

export interface AdminQueriesOptions {
  readonly fragment: Fragment
  readonly clock: Clock
  readonly history?: History | undefined
  readonly counts?: Pick<LeaderCounts, 'report'> | undefined
  readonly limits?: () => readonly BeginLimit[]
  /** Whether this leader has stopped. */
  readonly isOver: () => boolean
}

export class AdminQueries {
  readonly #options: AdminQueriesOptions
  readonly #view: LeaderView

  /** Create this object when the leadership begins, because it notes that time. */
  constructor(options: AdminQueriesOptions) {
    this.#options = options
    const { fragment, clock } = options
    const { state, settings, conflicts } = fragment
    this.#view = { state, settings, conflicts, since: clock.now(), inherited: state.lastSequence }
  }

  /**
   * Calls `answer` once with JSON, unless the leader stops before. Returns false, and does not answer, if the request
   * is an action or its plan.
   */
  ask(json: string, answer: (json: string) => void): boolean {
    const tell = (value: object) => answer(JSON.stringify(value))
    const fail = (error: unknown) => tell({ error: error instanceof Error ? error.message : String(error) })
    let question: FragmentRequest
    try {
      question = readQuestion(json)
    } catch (error) {
      if (!(error instanceof BadQuestion)) throw error
      fail(error)
      return true
    }
    const { history } = this.#options
    switch (question.ask) {
      case 'plan':
      case 'act':
      case 'end-hold':
        return false
      case 'history':
        if (history) history.list(question).then(tell).catch(fail)
        else tell({ items: [], more: false, isOff: true } satisfies FragmentAnswers['history'])
        return true
      case 'counts':
        this.#counts(question).then(tell).catch(fail)
        return true
      case 'conflicts': {
        const limits = this.#options.limits?.() ?? []
        if (limits.length === 0) break
        this.#fromState(question, (report) => tell({ ...report, limits }), fail)
        return true
      }
      case 'transaction': {
        if (!history) break
        const { xid } = question
        const fromHistory = () =>
          void history
            .transaction(xid)
            .then((transaction) => tell({ transaction }))
            .catch(fail)
        // The transaction may end while the question waits for its turn.
        const found = (value: object) => ('transaction' in value && value.transaction ? tell(value) : fromHistory())
        if (this.#view.state.sessions.has(xid)) this.#fromState(question, found, fail)
        else fromHistory()
        return true
      }
    }
    this.#fromState(question, tell, fail)
    return true
  }

  async #counts(query: CountQuery): Promise<FragmentAnswers['counts']> {
    const [counts = null, catalog] = await Promise.all([
      this.#options.counts?.report(query, () => this.#view.state.sessions.awake()),
      this.#options.history?.catalog?.()
    ])
    const lost = catalog?.omissions?.filter(({ kind }) => kind === 'restored' || kind === 'lost') ?? []
    return { counts, reach: catalog ? reachOf(catalog) : null, lost }
  }

  #fromState(question: Live, tell: (value: object) => void, fail: (error: unknown) => void): void {
    const { clock } = this.#options
    const until = clock.steady() + (('within' in question && question.within) || Number.POSITIVE_INFINITY)
    // The first slice is never late. It answers most questions in full, however long a busy process has let it wait.
    let runs = 0
    const isLate = () => runs > 1 && clock.steady() >= until
    const slices = answerQuestion({ ...this.#view, isLate }, question, clock.now())
    const run = () => {
      runs++
      return this.#runSlice(slices, tell, fail)
    }
    if (!SliceScheduler.of(clock).add(run)) fail('too many questions at the same time: try again')
  }

  #runSlice(slices: Sliced<object>, tell: (value: object) => void, fail: (error: unknown) => void): boolean {
    if (this.#options.isOver()) return true
    try {
      const { done, value } = slices.next()
      if (value) tell(value)
      return done ?? false
    } catch (error) {
      // A defect in a view must not end the leader.
      fail(error)
      return true
    }
  }
}
