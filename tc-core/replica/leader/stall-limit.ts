// How long a leader waits for its store before it stops serving. Once the store has answered late, it is known to be
// slow and not gone, so further stalls would only hold requests up. If another node is quicker, store-paths.ts moves
// the lead.
import { LONG_STALL_MS, STALL_MS } from '../../link/failover-times.ts'

/** The store counts as quick again after this time without a long wait (ms). */
const CALM_MS = 5_000

export class StallLimit {
  ms = STALL_MS
  #slowAt = 0

  /** The store has confirmed output that had been waiting from `since` on. */
  confirmed(since: number, now: number): void {
    const waited = now - since
    if (waited >= STALL_MS / 2 && waited < LONG_STALL_MS) {
      if (waited >= STALL_MS) this.ms = LONG_STALL_MS
      this.#slowAt = now
    } else if (now - this.#slowAt >= CALM_MS) this.ms = STALL_MS
  }
}
