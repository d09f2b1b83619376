// A fragment driven by hand, and what operators see of it.
import type { LeaderView, Sliced } from '../../../tc-core/core/inspect/leader-view.ts'
import { answerQuestion, readQuestion } from '../../../tc-core/core/inspect/question.ts'
import type {
  Cursor,
  FragmentAnswers,
  FragmentRequest,
  LockFilter,
  TransactionDetail,
  TransactionFilter,
  TransactionSummary
} from '../../../tc-core/operator/operator.ts'
import { Harness } from './harness.ts'

/** A fragment with its leader's knowledge, and its answers without the slices. */
export class World extends Harness {
  #since = this.now
  #inherited = 0

  get led(): LeaderView {
    const { state, settings, conflicts } = this.fragment
    return { state, settings, conflicts, since: this.#since, inherited: this.#inherited }
  }

  override restart(): void {
    super.restart()
    this.#since = this.now
    this.#inherited = this.state.lastSequence
  }

  ask<A extends 'overview' | 'transactions' | 'transaction' | 'locks' | 'conflicts'>(
    question: Extract<FragmentRequest, { ask: A }>
  ): FragmentAnswers[A] {
    const request = readQuestion(JSON.stringify(question)) as Parameters<typeof answerQuestion>[1]
    const answer = finish(answerQuestion(this.led, request, this.now)) as FragmentAnswers[A]
    return JSON.parse(JSON.stringify(answer))
  }

  list(filter: TransactionFilter = {}, more: { readonly after?: Cursor } = {}): readonly TransactionSummary[] {
    return this.ask({ ask: 'transactions', filter, limit: 100, ...more }).items
  }

  detail(xid: string): TransactionDetail {
    return this.ask({ ask: 'transaction', xid }).transaction!
  }

  locks(filter: LockFilter = {}, limit = 100) {
    return this.ask({ ask: 'locks', filter, limit })
  }

  told(xid: string): string[] {
    return this.detail(xid).events.map(({ at, kind, branch, status, text }) =>
      [at - 1_800_000_000_000, kind, branch && 'branch', status, text].filter((part) => part !== undefined).join(' ')
    )
  }
}

export function finish<T>(slices: Sliced<T>): T {
  for (;;) {
    const { done, value } = slices.next()
    if (done) return value
  }
}
