// The input of a connection that waits until others have had their turn.
//
// A process that is gateway and node is overloaded before many requests are in progress: the excess stays in the
// sockets, where commits wait behind ever more begins. So the gateway takes in some input ahead of its turn, and counts
// it among the waiting requests.

/** Of all connections together. */
export interface ReadAhead {
  bytes: number
  requests: number
}

export const MAX_READ_AHEAD_BYTES = 2 * 1024 * 1024
/** A queue counts when it has not been empty for this long (ms). A shorter one is a batch, and no overload. */
export const STANDING_MS = 1_000
/** Such a queue is worked off in so many turns, so that the requests of all connections wait equally long. */
const TURNS = 8
const MAX_TURN_BYTES = 32 * 1024

export class PostponedInput {
  bytes: Buffer | null = null
  /** About how many requests it has; 0 until it counts. */
  requests = 0
  readonly #all: ReadAhead
  #since = 0

  constructor(all: ReadAhead) {
    this.#all = all
  }

  /** Further input has to stay in the socket. */
  get isFull(): boolean {
    return this.bytes !== null && this.#all.bytes >= MAX_READ_AHEAD_BYTES
  }

  /** The least that the next turn should read. */
  get turnBytes(): number {
    return this.requests === 0 ? 0 : Math.min(MAX_TURN_BYTES, Math.floor(this.bytes!.length / TURNS))
  }

  /** @param framesPerByte in the input that was read last */
  set(rest: Buffer, now: number, framesPerByte: number): void {
    if (!this.bytes) this.#since = now
    this.#replace(rest, now - this.#since < STANDING_MS ? 0 : Math.floor(rest.length * framesPerByte))
  }

  append(chunk: Buffer): void {
    this.#replace(Buffer.concat([this.bytes!, chunk]), this.requests)
  }

  clear(): void {
    if (this.bytes) this.#replace(null, 0)
  }

  #replace(bytes: Buffer | null, requests: number): void {
    this.#all.bytes += (bytes?.length ?? 0) - (this.bytes?.length ?? 0)
    this.#all.requests += requests - this.requests
    this.bytes = bytes
    this.requests = requests
  }
}
