// Decides whether a gateway or a peer accepts clients: only while it can serve them, or no other server could do
// better.
import type { Clock } from '../../tc-core/base/runtime.ts'
import { DIAL_MS } from '../../tc-core/link/failover-times.ts'

/** What a gateway reaches of its cluster. */
export interface Reach {
  readonly hasLeader: boolean
  /** The nodes with a link. A node that refuses connections is in neither list, because it is dead for everybody. */
  readonly linked: readonly string[]
  /** The nodes from which no answer comes. */
  readonly silent: readonly string[]
}

export const STARTING = 'it is starting, and has reached no leader yet'

export class Readiness {
  readonly #clock: Clock
  readonly #ownNode: string | undefined
  #hasStarted = false
  #cutOffSince: number | null = null

  constructor(clock: Clock, ownNode?: string) {
    this.#clock = clock
    this.#ownNode = ownNode
  }

  /** Why the gateway takes no clients; null if it does. Call this several times a second. */
  whyNot({ hasLeader, linked, silent }: Reach): string | null {
    this.#hasStarted ||= hasLeader || linked.some((node) => node !== this.#ownNode)
    if (!this.#hasStarted) return STARTING
    // If most nodes answer and none leads, the store is down for everybody. Decisions are then best kept waiting here.
    const isCutOff = !hasLeader && silent.length > 0 && silent.length >= linked.length
    const now = this.#clock.steady()
    this.#cutOffSince = isCutOff ? (this.#cutOffSince ?? now) : null
    if (this.#cutOffSince === null || now - this.#cutOffSince < DIAL_MS) return null
    return `it is cut off: it reaches no leader, and no answer comes from ${silent.join(', ')}`
  }
}
