// Tells how old the input of a connection can be. A pause of the client, of the network or of this process delays input,
// and all that we see of it is a silence before that input.

/** Input is taken to be at most this old while it keeps coming. The backlog of a pause is read within this time too. */
const TRAVEL_MS = 500
/** Java's default for how long it tries to connect. */
const CONNECT_MS = 10_000

export class Silence {
  #heardAt: number
  #from: number
  #until: number

  constructor(connectedAt: number) {
    this.#heardAt = this.#from = connectedAt - CONNECT_MS
    this.#until = connectedAt
  }

  heard(now: number): void {
    if (now - this.#heardAt > TRAVEL_MS) {
      this.#from = this.#heardAt
      this.#until = now
    }
    this.#heardAt = now
  }

  /** The earliest time at which the client can have made the request that is being read (ms). */
  get earliest(): number {
    const isBacklog = this.#heardAt - this.#until <= TRAVEL_MS
    return (isBacklog ? this.#from : this.#heardAt) - TRAVEL_MS
  }
}
