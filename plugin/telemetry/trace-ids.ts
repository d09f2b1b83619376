// Generates span ids, and lets a transaction choose its own. Used by whoever creates the SDK: the command or the host
// app.
import { randomBytes } from 'node:crypto'
import type { RootIds } from '../../tc-core/telemetry/tracing.ts'

const POOL_BYTES = 4096

/**
 * An id generator for OpenTelemetry's SDKs: `new NodeSDK({ idGenerator: transactionIds })`. With it, the span of a
 * transaction starts with the ids that derive from its XID. Otherwise the span gets them a moment later, after samplers
 * and `onStart` have seen other ids.
 */
export class TransactionIds implements RootIds {
  next: RootIds['next'] = null
  /** Random hex digits, generated in large blocks. */
  #pool = ''
  #used = 0

  generateTraceId = (): string => this.next?.traceId ?? this.#random(32)

  generateSpanId = (): string => this.next?.spanId ?? this.#random(16)

  #random(digits: number): string {
    if (this.#used + digits > this.#pool.length) {
      this.#pool = randomBytes(POOL_BYTES).toString('hex')
      this.#used = 0
    }
    const id = this.#pool.slice(this.#used, (this.#used += digits))
    // An id of zeros only would be invalid.
    return id.startsWith('00000000') ? this.#random(digits) : id
  }
}

export const transactionIds = new TransactionIds()
