// A round: a request asks the homes of its rows, again and again, until all have answered or the time is up.
import type { AnswerCode } from '../../base/errors.ts'
import type { Request } from '../model/inputs.ts'
import type { HomeMessage } from '../model/lock-messages.ts'
import type { Due } from '../model/timers.ts'
import { failure, NOT_NOW } from '../step/answers.ts'
import type { Context } from '../step/context.ts'
import { MAX_LAG_MS } from '../step/progress.ts'
import type { RoundAnswer } from '../step/rounds.ts'

/**
 * First delay before homes that did not answer are asked again (ms). It doubles each time. A change of leader takes a
 * few of these delays.
 */
const FIRST_RETRY_MS = 100
/** How long a round waits for a silent home (ms): less than clients wait for their answer. */
const TIMEOUT_MS = 5000

/** One question to several homes, and the requests that wait for the outcome. */
export abstract class Round<A extends RoundAnswer = RoundAnswer> implements Due {
  at = 0
  heapIndex = -1
  /** There is more than one request if the client has sent it again; see `join`. */
  readonly requests: Request[]
  protected readonly f: Context
  readonly #id: number
  readonly #askedAt: number
  /** The questions to homes that have not answered yet, by home. */
  readonly #open = new Map<number, HomeMessage>()
  #retryDelay = FIRST_RETRY_MS
  #repeatedAt = 0

  constructor(f: Context, request: Request) {
    this.f = f
    this.requests = [request]
    this.#id = f.rounds.add(this)
    this.#askedAt = f.now
    f.timers.set(this, f.now + FIRST_RETRY_MS)
  }

  /**
   * Asks a home. The home returns `term` and `round`, by which its answer finds the round. The message need not wait
   * for the log, because asking decides nothing.
   */
  protected ask(home: number, message: (term: number, round: number) => HomeMessage): void {
    const { f } = this
    const asked = message(f.term, this.#id)
    this.#open.set(home, asked)
    f.send(home, asked, 'now')
  }

  /** Adds a retry of the request: it gets the same outcome. */
  join(request: Request): void {
    this.requests.push(request)
    this.f.rounds.waiting++
  }

  /** Handles a home's answer. Only the first one of each home counts. */
  answered(home: number, answer: A): void {
    if (!this.#open.has(home)) return
    this.f.rounds.progress.answered(home, this.#askedAt, this.f.now, this.#repeatedAt)
    if (!this.agrees(answer)) {
      this.close()
      return this.refused(answer)
    }
    this.#open.delete(home)
    if (this.#open.size > 0) return
    this.close()
    this.completed()
  }

  /** A home says that the homes were chosen by an outdated layout. */
  fenced(home: number): void {
    if (!this.#open.has(home)) return
    this.close()
    this.outdated()
  }

  due(): void {
    const { f } = this
    const deadline = this.#askedAt + TIMEOUT_MS
    if (f.now >= deadline) {
      const [home] = this.#open.keys()
      this.close()
      return this.silent(home!)
    }
    for (const [home, message] of this.#open) {
      if (f.rounds.progress.isBehind(home, this.#askedAt, this.#retryDelay, f.now)) continue
      this.#repeatedAt = f.now
      f.send(home, message, 'now')
    }
    this.#retryDelay *= 2
    const lastChance = this.#askedAt + MAX_LAG_MS
    f.timers.set(this, f.now < lastChance ? Math.min(f.now + this.#retryDelay, lastChance) : deadline)
  }

  /** Ends the round: it asks no more, and ignores later answers. */
  protected close(): void {
    this.f.timers.remove(this)
    this.f.rounds.remove(this.#id, this.requests.length)
  }

  protected fail(code: AnswerCode, ...details: unknown[]): void {
    for (const request of this.requests) {
      this.f.reply(request, failure(request.message, request.client, code, details), 'confirmed')
    }
  }

  /** Makes the gateways send the requests again. By then this node has probably read the newer layout. */
  protected outdated(): void {
    for (const request of this.requests) this.f.reply(request, NOT_NOW, 'confirmed')
  }

  protected abstract agrees(answer: A): boolean
  /** A home refused. */
  protected abstract refused(answer: A): void
  /** All homes agreed. */
  protected abstract completed(): void
  /** This home did not answer in time. */
  protected abstract silent(home: number): void
}
