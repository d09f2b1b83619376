// Limits the failing retries of one service, so that a large backlog does not keep the coordinator busy. It is a token
// bucket: a retry takes tokens for its failing branches, and a branch that succeeds gives its own back. Without
// tokens, transactions wait in the line of their resource. The lines take turns, so that a long one does not hold up
// the others. The node's fragments in which the service fails get equal shares of the tokens.
import { FAILING_RETRIES_PER_SECOND } from '../../base/limits.ts'
import type { Branch, Session } from '../model/global-session.ts'
import type { Due, Timers } from '../model/timers.ts'
import type { Settings } from './settings.ts'

/**
 * While all retries fail, tokens are handed out in batches of this size, because each batch costs calls to the store.
 */
const BATCH = 100
/** The bucket is refilled at most this often, because each refill counts the node's fragments (ms). */
const FILL_MS = 10
/** Sending so many characters of application data costs about as much as a call without any. */
const DATA_PER_TOKEN = 4_096

/** @param called a branch, or a saga as a whole */
export function tokensOf(called: Branch | Session): number {
  return 'applicationData' in called ? 1 + Math.floor(called.applicationData.length / DATA_PER_TOKEN) : 1
}

export interface Retrier {
  readonly now: number
  readonly settings: Pick<Settings, 'failingFragments'>
  readonly timers: Pick<Timers<Session | Due>, 'set'>
}

/** The transactions that wait for tokens to retry one resource. */
class Line {
  /** The transactions in the order of their turns, each with the tokens that it needs. */
  readonly waiting = new Map<Session, number>()
  /**
   * One lasting iterator, because a new one would pass all deleted entries again. It never ends, since it is not used
   * while the line is empty.
   */
  readonly front = this.waiting.entries()
  neededTokens = 0
}

export class RetryBudget implements Due {
  at = 0
  heapIndex = -1
  readonly #f: Retrier
  readonly #service: string
  /** This can be negative after a transaction with many branches. */
  #tokens = FAILING_RETRIES_PER_SECOND
  #perSecond = FAILING_RETRIES_PER_SECOND
  #filledAt: number | null = null
  /** The lines by resource, in the order of their turns. Invariant: none is empty. */
  readonly #lines = new Map<string, Line>()
  readonly #front = this.#lines.entries()
  #neededTokens = 0
  /** Transactions that have got their tokens and left their line. Their timers are due. */
  readonly #released = new Set<Session>()

  constructor(f: Retrier, service: string) {
    this.#f = f
    this.#service = service
  }

  /** Whether the transaction, whose timer has fired, may be retried now. If not, its timer fires again at its turn. */
  admits(session: Session, resourceId: string, tokens: number): boolean {
    if (this.#released.delete(session)) return true
    this.#fill()
    if (this.#lines.size === 0 && this.#tokens > 0) {
      this.#tokens -= tokens
      return true
    }
    const { now, timers } = this.#f
    const line = this.#lines.get(resourceId) ?? new Line()
    this.#lines.set(resourceId, line)
    this.#need(line, tokens - (line.waiting.get(session) ?? 0))
    line.waiting.set(session, tokens)
    // Operators see this estimate as the next attempt. It also keeps the transaction going if it leaves the line.
    const ahead = Math.min(this.#neededTokens, line.neededTokens * this.#lines.size)
    timers.set(session, now + this.#msFor(ahead + BATCH))
    if (this.heapIndex < 0) timers.set(this, now + this.#msFor(BATCH))
    return false
  }

  /** A retried branch has succeeded. Its own resource gets the tokens first, and so catches up beside a broken one. */
  refund(resourceId: string, tokens: number): void {
    this.#tokens += tokens
    while (this.#tokens > 0 && this.#lines.has(resourceId)) this.#releaseFirst(resourceId)
    if (this.#lines.size > 0) this.#f.timers.set(this, this.#f.now)
  }

  due(): void {
    const { now, timers } = this.#f
    this.#fill()
    while (this.#lines.size > 0 && this.#tokens > 0) {
      const [resourceId, line] = this.#front.next().value!
      this.#releaseFirst(resourceId)
      // A line that is not empty yet moves to the end.
      if (this.#lines.delete(resourceId)) this.#lines.set(resourceId, line)
    }
    if (this.#lines.size > 0) timers.set(this, now + this.#msFor(BATCH))
  }

  #releaseFirst(resourceId: string): void {
    const [session, tokens] = this.#lines.get(resourceId)!.front.next().value!
    this.forget(session, resourceId)
    // An operator or a late answer has begun a pass meanwhile.
    if (session.heapIndex < 0) return
    this.#tokens -= tokens
    this.#released.add(session)
    this.#f.timers.set(session, this.#f.now)
  }

  forget(session: Session, resourceId: string): void {
    this.#released.delete(session)
    const line = this.#lines.get(resourceId)
    if (!line) return
    this.#need(line, -(line.waiting.get(session) ?? 0))
    line.waiting.delete(session)
    if (line.waiting.size === 0) this.#lines.delete(resourceId)
  }

  #need(line: Line, tokens: number): void {
    line.neededTokens += tokens
    this.#neededTokens += tokens
  }

  #msFor(tokens: number): number {
    return Math.ceil((1_000 * tokens) / this.#perSecond)
  }

  #fill(): void {
    const { now, settings } = this.#f
    // The clock may have been set back.
    const ms = this.#filledAt === null ? FILL_MS : Math.abs(now - this.#filledAt)
    if (ms < FILL_MS) return
    this.#filledAt = now
    this.#perSecond = FAILING_RETRIES_PER_SECOND / Math.max(1, settings.failingFragments?.(this.#service) ?? 1)
    this.#tokens = Math.min(Math.max(this.#perSecond, BATCH), this.#tokens + (this.#perSecond * ms) / 1_000)
  }
}
