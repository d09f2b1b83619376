// The rounds that are open: requests that wait for the homes of their rows. round.ts says what a round is.
import { SlotMap } from '../../base/collections.ts'
import { MAX_WAITING_FOR_HOMES } from '../../base/limits.ts'
import type { MessageOf } from '../../base/schema.ts'
import type { Request } from '../model/inputs.ts'
import {
  LayoutOutdated,
  type LockQueryResult,
  type LockResult,
  type StatusQueryResult
} from '../model/lock-messages.ts'
import { Progress } from './progress.ts'

/** A home's answer to the question of a round. */
export type RoundAnswer =
  MessageOf<typeof LockResult> | MessageOf<typeof LockQueryResult> | MessageOf<typeof StatusQueryResult>

interface OpenRound {
  readonly requests: readonly Request[]
  answered(home: number, answer: RoundAnswer): void
  fenced(home: number): void
}

export class Rounds {
  readonly #rounds = new SlotMap<number, OpenRound>()
  #lastId = 0
  /** Requests that wait for the outcome of a round. */
  waiting = 0
  readonly progress = new Progress()

  get full(): boolean {
    return this.waiting >= MAX_WAITING_FOR_HOMES
  }

  add(round: OpenRound): number {
    this.#rounds.set(++this.#lastId, round)
    this.waiting++
    return this.#lastId
  }

  remove(id: number, requests: number): void {
    this.#rounds.delete(id)
    this.waiting -= requests
  }

  *unanswered(): Iterable<Request> {
    for (const round of this.#rounds.values()) yield* round.requests
  }

  /** Passes an answer to its round. Answers to closed rounds, and to rounds of an earlier leader, are dropped. */
  answered(term: number, home: number, answer: RoundAnswer | MessageOf<typeof LayoutOutdated>): void {
    const round = answer.term === term ? this.#rounds.get(answer.round) : undefined
    if (answer.type === LayoutOutdated.code) round?.fenced(home)
    else round?.answered(home, answer)
  }
}
