// Limits how many transactions may begin per second. Each limit has a token bucket for each application, group or
// address to which it applies.
import { TokenBucket } from '../../../tc-core/base/token-bucket.ts'
import { anyOf } from './names.ts'
import { Networks } from './networks.ts'
import type { Candidate } from './rules.ts'
import type { RateLimit, Sharer } from './schema.ts'

/**
 * The most buckets of one limit. Clients choose their own names, so beyond this number, all further names share one
 * bucket.
 */
export const MAX_BUCKETS = 10_000
/** Pause between two searches for buckets that are not needed (ms). */
const SWEEP_MS = 1_000

type Beginner = Pick<Candidate, 'applicationId' | 'transactionServiceGroup' | 'address'>

const NAME_OF: Readonly<Record<Sharer, (beginner: Beginner) => string>> = {
  application: ({ applicationId }) => applicationId,
  group: ({ transactionServiceGroup }) => transactionServiceGroup,
  address: ({ address }) => address,
  all: () => ''
}

export class Rate {
  /** The limit as a text for the log, such as `200 per second for each application`. */
  readonly text: string
  readonly concerns: (beginner: Beginner) => boolean
  readonly #nameOf: (beginner: Beginner) => string
  readonly #perSecond: number
  readonly #burst: number
  readonly #buckets = new Map<string, TokenBucket>()
  readonly #shared: TokenBucket
  #sweepAt = 0

  constructor({ each = 'application', perSecond, burst = Math.max(1, perSecond), ...about }: RateLimit) {
    const [application, group] = [anyOf(about.applications), anyOf(about.groups)]
    const networks = about.networks && new Networks(about.networks)
    this.text = `${perSecond} per second for ${each === 'all' ? 'all together' : `each ${each}`}`
    this.concerns = ({ applicationId, transactionServiceGroup, address }) =>
      application(applicationId) && group(transactionServiceGroup) && (networks?.has(address) ?? true)
    this.#nameOf = NAME_OF[each]
    this.#perSecond = perSecond
    this.#burst = burst
    this.#shared = new TokenBucket(perSecond, burst)
  }

  /** How many names have a bucket of their own now. */
  get size(): number {
    return this.#buckets.size
  }

  /** Takes a token for one transaction. Returns false if there is none now. */
  take(beginner: Beginner, now: number): boolean {
    return this.#bucketOf(this.#nameOf(beginner), now).pass(now)
  }

  /** Returns the token, because another limit has refused the transaction. */
  giveBack(beginner: Beginner, now: number): void {
    this.#bucketOf(this.#nameOf(beginner), now).giveBack()
  }

  #bucketOf(name: string, now: number): TokenBucket {
    const known = this.#buckets.get(name)
    if (known) return known
    if (this.#buckets.size >= MAX_BUCKETS) this.#sweep(now)
    if (this.#buckets.size >= MAX_BUCKETS) return this.#shared
    const bucket = new TokenBucket(this.#perSecond, this.#burst)
    this.#buckets.set(name, bucket)
    return bucket
  }

  /** A full bucket is like a new one, so it need not be kept. */
  #sweep(now: number): void {
    if (now < this.#sweepAt) return
    this.#sweepAt = now + SWEEP_MS
    for (const [name, bucket] of this.#buckets) if (bucket.isFull(now)) this.#buckets.delete(name)
  }
}
