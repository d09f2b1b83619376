// How many transactions may begin per second: token buckets. Each application, group or address has one, for each limit that is about it.
import { TokenBucket } from '../../../tc-core/base/token-bucket.ts'
import { anyOf } from './names.ts'
import { Networks } from './networks.ts'
import type { Candidate } from './rules.ts'
import type { RateLimit, Sharer } from './schema.ts'

/** Buckets of a limit. Clients choose their names, so above this number those without a bucket share one. */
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
  /** For people: `200 per second for each application`. */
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

  /** Names that have a rate of their own now. */
  get size(): number {
    return this.#buckets.size
  }

  /** Takes the right to begin one transaction. Returns false if there is none now. */
  take(beginner: Beginner, now: number): boolean {
    return this.#bucketOf(this.#nameOf(beginner), now).pass(now)
  }

  /** Another limit has refused the transaction. */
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
