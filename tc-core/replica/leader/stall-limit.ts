// How long a leader waits for its store before it stops serving. If it has stalled and no other node has taken over,
// the store is slow for all, and further stalls would only hold requests up.
import { LONG_STALL_MS, STALL_MS, TROUBLE_MS } from '../../link/failover-times.ts'

/** Enough for another node to notice the stall, and to claim the lead (ms). */
const OFFER_MS = 200
/** The store is quick again when no wait was long for this time (ms). */
const CALM_MS = 5_000

export class StallLimit {
  /** For how long other nodes could have taken the lead. */
  #offeredMs = 0
  #slowAt = 0

  get ms(): number {
    return this.#offeredMs >= OFFER_MS ? LONG_STALL_MS : STALL_MS
  }

  /** The store has confirmed what had waited from `since` on. */
  confirmed(since: number, now: number): void {
    const waited = now - since
    if (waited >= STALL_MS / 2 && waited < LONG_STALL_MS) {
      this.#offeredMs += Math.max(0, waited - STALL_MS - TROUBLE_MS)
      this.#slowAt = now
    } else if (now - this.#slowAt >= CALM_MS) this.#offeredMs = 0
  }
}
