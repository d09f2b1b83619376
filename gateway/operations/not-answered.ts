// The error of a query to the cluster that was not answered.

/**
 * `too-old`: the leader has a version that does not know the query. `late`: what was asked for may still be done.
 * `ambiguous`: the given number names several transactions.
 */
export type Unanswered = 'unavailable' | 'late' | 'too-old' | 'ambiguous'

export class NotAnswered extends Error {
  readonly reason: Unanswered

  constructor(reason: Unanswered, message: string) {
    super(message)
    this.reason = reason
  }
}
