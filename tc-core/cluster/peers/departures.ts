// The gateways that a node has had. Gateways are no members of the cluster, so only this tells that one is missing.
import type { Clock } from '../../base/runtime.ts'
import { type GatewayAddress, httpAddressOf } from '../../link/contract.ts'

export interface GatewaysSeen {
  /** Their links have ended while they served clients. */
  readonly lost: readonly { readonly name: string; readonly address: string; readonly isPeer?: boolean }[]
  /** The names of those that have a link, have stopped in order, or were replaced or dismissed. */
  readonly fine: readonly string[]
}

/** A gateway may have been killed on purpose. Its clients have gone elsewhere by then (ms). */
export const LOST_MS = 3_600_000
export const MAX_DEPARTURES = 200

interface Departure {
  /** By this, a successor is recognized. For a peer it is the link, whose port the system usually chooses. */
  readonly address: string
  /** The address that operators know. */
  readonly shown: string
  readonly at: number
  readonly isPeer: boolean
  isLost: boolean
}

export class Departures {
  readonly #clock: Pick<Clock, 'steady'>
  /** By name, the oldest first. */
  readonly #gone = new Map<string, Departure>()

  constructor(clock: Pick<Clock, 'steady'>) {
    this.#clock = clock
  }

  /**
   * @param isLost it has not said that it stops
   * @param announced what it has last told the other gateways
   */
  left(name: string, place: GatewayAddress, isLost: boolean, isPeer = false, announced = place): void {
    this.#gone.delete(name)
    const shown = httpAddressOf(announced)
    this.#gone.set(name, { address: httpAddressOf(place), shown, isLost, isPeer, at: this.#clock.steady() })
    if (this.#gone.size > MAX_DEPARTURES) this.#gone.delete(this.#gone.keys().next().value!)
  }

  /** Default names are random, and a new pod has a new address. So any further gateway replaces a lost one. */
  arrived(place: GatewayAddress): void {
    if (this.#gone.delete(place.name)) return
    const gone = [...this.#gone.values()]
    const lost = gone.filter(({ isLost }) => isLost)
    const isThere = ({ address }: Departure) => address === httpAddressOf(place)
    // One that was stopped and started again is no further one.
    const replaced = lost.find(isThere) ?? (gone.some(isThere) ? null : lost[0])
    if (replaced) replaced.isLost = false
  }

  /** An operator says that it will not be replaced. Returns false if no gateway of this name has gone. */
  dismiss(name: string): boolean {
    const gone = this.#gone.get(name)
    if (gone) this.#gone.set(name, { ...gone, isLost: false, at: this.#clock.steady() })
    return gone !== undefined
  }

  seen(linked: readonly string[]): GatewaysSeen {
    const now = this.#clock.steady()
    for (const [name, { isLost, isPeer, at }] of this.#gone) {
      // Time does not solve this: the next failure is an outage.
      if (isLost && isPeer && linked.length <= 1) continue
      // A node that has missed an orderly stop may notice it much later, and must be contradicted until it forgets it.
      if (now - at >= LOST_MS * (isLost ? 1 : 2)) this.#gone.delete(name)
    }
    const gone = [...this.#gone]
    return {
      lost: gone.flatMap(([name, { shown, isLost, isPeer }]) =>
        isLost ? { name, address: shown, ...(isPeer && { isPeer }) } : []
      ),
      fine: [...linked, ...gone.flatMap(([name, { isLost }]) => (isLost ? [] : name))]
    }
  }
}
