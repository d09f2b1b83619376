// Remembers the gateways that have left a node. Gateways are not members of the cluster, so nothing else shows that one
// is missing.
import type { Clock } from '../../base/runtime.ts'
import { type GatewayAddress, httpAddressOf } from '../../link/contract.ts'

export interface GatewaysSeen {
  /** The gateways whose links have ended while they served clients. */
  readonly lost: readonly { readonly name: string; readonly address: string; readonly isPeer?: boolean }[]
  /** The names of the gateways that have a link, have stopped in order, or were replaced or dismissed. */
  readonly fine: readonly string[]
}

/**
 * How long a gateway counts as lost (ms). It may have been killed on purpose, and its clients have gone elsewhere by
 * then.
 */
export const LOST_MS = 3_600_000
export const MAX_DEPARTURES = 200

interface Departure {
  /**
   * The address by which a successor is recognized. For a peer it is that of the link, whose port the system usually
   * chooses.
   */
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
   * @param isLost the gateway has not said that it stops
   * @param announced the address that it has last told the other gateways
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
    // A gateway that was stopped in order and has started again replaces no lost one.
    const replaced = lost.find(isThere) ?? (gone.some(isThere) ? null : lost[0])
    if (replaced) replaced.isLost = false
  }

  /**
   * Notes an operator's word that a gateway will not be replaced. Returns false if no gateway of this name has gone.
   */
  dismiss(name: string): boolean {
    const gone = this.#gone.get(name)
    if (gone) this.#gone.set(name, { ...gone, isLost: false, at: this.#clock.steady() })
    return gone !== undefined
  }

  seen(linked: readonly string[]): GatewaysSeen {
    const now = this.#clock.steady()
    for (const [name, { isLost, isPeer, at }] of this.#gone) {
      // A lost peer does not expire while at most one gateway is linked, because the next failure would be an outage.
      if (isLost && isPeer && linked.length <= 1) continue
      // An orderly stop is kept twice as long. A node that has missed it may report a loss much later, and must be
      // contradicted until it forgets that.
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
