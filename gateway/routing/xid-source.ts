// Creates XIDs: the fragment of the transaction, the time, and a random part in case two gateways meet.
import type { Runtime } from '../../tc-core/base/runtime.ts'
import { transactionId } from '../../tc-core/wire/xid.ts'
import { UsedTimes } from './used-times.ts'

/** XIDs per millisecond, for traced and for untraced transactions: see isTraced. */
const SEQUENCES = 2048
/**
 * The sequence is usually added only to the last DIGITS digits of an id. If they would reach BELOW, the whole id is
 * computed instead.
 */
const DIGITS = 9
const BELOW = 1e9
const MAX_DIGITS = 19

/**
 * An XID never repeats within a gateway: in each millisecond the sequence starts at random and goes on from there, and
 * when it is used up, the next millisecond is used. Two gateways may still propose the same XID. The fragment refuses
 * the second one.
 */
export class XidSource {
  readonly #prefix: string
  readonly #random: Pick<Runtime, 'below'>
  readonly #times = new UsedTimes()
  /** The time of the last call, and the time in its XID. */
  #now = 0
  #ms = 0
  #start = 0
  #used = SEQUENCES
  /** For the current millisecond and fragment: the XID with sequence 0 as bytes, and its last digits as a number. */
  #fragment = -1
  readonly #bytes: Buffer
  #length = 0
  #low = 0

  /** @param advertise `host:port` as clients dial it; Java's load balancer looks for it in the XID */
  constructor(advertise: string, random: Pick<Runtime, 'below'>) {
    this.#random = random
    this.#prefix = `${advertise}:`
    this.#bytes = Buffer.alloc(Buffer.byteLength(this.#prefix) + MAX_DIGITS)
  }

  next(fragment: number, now: number, traced = false): string {
    if (now > this.#ms || now < this.#now || this.#used === SEQUENCES) this.#startMs(this.#times.take(now))
    this.#now = now
    if (fragment !== this.#fragment) this.#prepare(fragment)
    const sequence = ((this.#start + this.#used++) % SEQUENCES) * 2 + (traced ? 1 : 0)
    const low = this.#low + sequence
    return low < BELOW ? this.#withLow(low) : this.#prefix + transactionId(fragment, this.#ms, sequence)
  }

  #startMs(ms: number): void {
    this.#ms = ms
    this.#start = this.#random.below(SEQUENCES)
    this.#used = 0
    this.#fragment = -1
  }

  #prepare(fragment: number): void {
    const id = transactionId(fragment, this.#ms, 0)
    this.#fragment = fragment
    this.#length = this.#bytes.write(this.#prefix + id)
    this.#low = id < BELOW ? BELOW : Number(id % BigInt(BELOW))
  }

  /** Built from bytes, because concatenated strings are slow to look up, and an XID is looked up again and again. */
  #withLow(low: number): string {
    const bytes = this.#bytes
    for (let i = 1; i <= DIGITS; i++) {
      bytes[this.#length - i] = 48 + (low % 10)
      low = Math.floor(low / 10)
    }
    return bytes.toString('utf8', 0, this.#length)
  }
}
