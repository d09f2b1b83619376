// Limits the failing retries of one service, so that a large backlog does not keep the coordinator busy. It is a token
// bucket: a retry takes tokens for its failing branches, and a branch that succeeds gives its own back. Without
// tokens, transactions wait in line. The node's fragments in which the service fails get equal shares of the tokens.
import { FAILING_RETRIES_PER_SECOND } from '../../base/limits.ts'
import type { Branch, Session } from '../model/global-session.ts'
import type { Due, Timers } from '../model/timers.ts'
import type { Settings } from './settings.ts'

/** While all retries fail, the line moves by so many tokens at once, because each move costs calls to the store. */
const BATCH = 100
/** The bucket is filled at most this often, because that counts the node's fragments (ms). */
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

export class RetryBudget implements Due {
  at = 0
  heapIndex = -1
  readonly #f: Retrier
  readonly #service: string
  /** A transaction with many branches can leave a debt here. */
  #tokens = FAILING_RETRIES_PER_SECOND
  #perSecond = FAILING_RETRIES_PER_SECOND
  #filledAt: number | null = null
  /** The waiting transactions in the order of their turns, with the tokens that they need. */
  readonly #line = new Map<Session, number>()
  #neededTokens = 0
  /** A new iterator would pass all deleted entries again. This one never ends: an empty line is not asked. */
  readonly #front = this.#line.entries()
  /** These have left the line, and their timers are due. */
  readonly #released = new Set<Session>()

  constructor(f: Retrier, service: string) {
    this.#f = f
    this.#service = service
  }

  /** Whether the transaction, whose timer has fired, may be retried now. If not, its timer fires again at its turn. */
  admits(session: Session, tokens: number): boolean {
    if (this.#released.delete(session)) return true
    this.#fill()
    if (this.#line.size === 0 && this.#tokens > 0) {
      this.#tokens -= tokens
      return true
    }
    const { now, timers } = this.#f
    this.#neededTokens += tokens - (this.#line.get(session) ?? 0)
    this.#line.set(session, tokens)
    // Operators see this estimate as the next attempt. It also keeps the transaction going if it leaves the line.
    timers.set(session, now + this.#msFor(this.#neededTokens + BATCH))
    if (this.heapIndex < 0) timers.set(this, now + this.#msFor(BATCH))
    return false
  }

  /** A retried branch has succeeded. */
  refund(tokens: number): void {
    this.#tokens += tokens
    if (this.#line.size > 0) this.#f.timers.set(this, this.#f.now)
  }

  due(): void {
    const { now, timers } = this.#f
    this.#fill()
    while (this.#line.size > 0 && this.#tokens > 0) {
      const [session, tokens] = this.#front.next().value!
      this.forget(session)
      // An operator or a late answer has begun a pass meanwhile.
      if (session.heapIndex < 0) continue
      this.#tokens -= tokens
      this.#released.add(session)
      timers.set(session, now)
    }
    if (this.#line.size > 0) timers.set(this, now + this.#msFor(BATCH))
  }

  forget(session: Session): void {
    this.#neededTokens -= this.#line.get(session) ?? 0
    this.#line.delete(session)
    this.#released.delete(session)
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
