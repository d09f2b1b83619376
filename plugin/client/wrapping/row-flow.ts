// Backpressure for the streamed rows of a statement. The decision waits for the statement, but a paused reader, such as
// a response, may itself wait for the decision. So once the decision waits, rows are read ahead, or the two would
// deadlock.
import type { EventEmitter } from 'node:events'
import { SeataError } from '../common/errors.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { unsupported } from './mode.ts'

/** How much is read ahead of a reader that has paused. */
export const MAX_READ_AHEAD_BYTES = 16 * 1024 * 1024

export interface PausableConnection extends EventEmitter {
  readonly stream: { readonly bytesRead: number }
  pause(): void
  resume(): void
}

/** Stands between a stream and its connection. */
export class RowFlow {
  /** Why the remaining rows are dropped. */
  failure: SeataError | undefined
  readonly #connection: PausableConnection
  readonly #transaction: ManagedTransaction | undefined
  readonly #stopListening: (() => void)[] = []
  #state: 'following' | 'readingAhead' | 'ended' = 'following'
  /** How many bytes had been read when the reader paused. */
  #pausedAt: number | undefined

  constructor(connection: PausableConnection, transaction: ManagedTransaction | undefined) {
    this.#connection = connection
    this.#transaction = transaction
    if (!transaction || transaction.outcome === 'committed') return
    const abort = (cause: unknown) => {
      const { xid } = transaction
      this.failure ??= new SeataError('SEATA_TRANSACTION_ENDED', `the transaction ${xid} has ended`, { xid, cause })
      this.#readAhead()
    }
    if (transaction.isEnded) abort(undefined)
    this.#stopListening.push(
      transaction.onWait(() => this.#readAhead()),
      transaction.onAbort(abort)
    )
  }

  pause(): void {
    const { bytesRead } = this.#connection.stream
    this.#pausedAt ??= bytesRead
    if (this.#state === 'following') this.#connection.pause()
    if (this.#state !== 'readingAhead' || bytesRead - this.#pausedAt <= MAX_READ_AHEAD_BYTES) return
    this.failure ??= unsupported(
      'a stream has too many rows that nobody reads before the commit: start it after transaction.commit()',
      this.#transaction
    )
    this.#transaction?.markFailed(this.failure)
  }

  resume(): void {
    this.#pausedAt = undefined
    if (this.#state === 'following') this.#connection.resume()
  }

  /** Ends the backpressure, because the connection goes on to other statements. */
  end(): void {
    this.#readAhead()
    this.#state = 'ended'
    for (const stop of this.#stopListening) stop()
  }

  #readAhead(): void {
    if (this.#state !== 'following') return
    this.#state = 'readingAhead'
    // Resuming delivers rows at once, and their listeners may call the transaction.
    if (this.#pausedAt !== undefined) queueMicrotask(() => this.#connection.resume())
  }
}
