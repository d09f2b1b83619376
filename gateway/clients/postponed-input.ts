// The input of a connection that waits until others have had their turn.
//
// A process that is gateway and node is overloaded before many requests are in progress: the excess stays in the
// sockets, where commits wait behind ever more begins. So if a connection stays behind, the gateway takes in some of
// its input early, and counts that among the waiting requests.

/** The input that was read ahead, of all connections together. */
export interface ReadAhead {
  bytes: number
  requests: number
}

const MAX_READ_AHEAD_BYTES = 2 * 1024 * 1024
/**
 * A queue is standing when it has lasted for `ms` without a break of `breakMs`. A shorter one is a batch, and no
 * overload.
 */
const STANDING = { ms: 1_000, breakMs: 250 }
/** A standing queue is worked off in this many turns, so that the requests of all connections wait equally long. */
const TURNS = 8
const MAX_TURN_BYTES = 32 * 1024

export class PostponedInput {
  /** The connection waits for another turn. */
  isWaiting = false
  /** About how many requests the waiting input contains; 0 unless the queue is standing. */
  requests = 0
  bytes = 0
  readonly #all: ReadAhead
  readonly #chunks: Buffer[] = []
  #isStanding = false
  #since = 0
  #emptiedAt = Number.NEGATIVE_INFINITY

  constructor(all: ReadAhead) {
    this.#all = all
  }

  /** Further input has to stay in the socket. */
  get isFull(): boolean {
    return this.isWaiting && (!this.#isStanding || this.#all.bytes >= MAX_READ_AHEAD_BYTES)
  }

  /** The least that the next turn should read. */
  get turnBytes(): number {
    return this.#isStanding ? Math.min(MAX_TURN_BYTES, Math.floor(this.bytes / TURNS)) : 0
  }

  add(chunk: Buffer): void {
    this.#chunks.push(chunk)
    this.#count(this.bytes + chunk.length, this.requests)
  }

  /** Removes and returns the first bytes. */
  take(most: number): Buffer {
    const length = Math.min(most, this.bytes)
    let [count, bytes] = [0, 0]
    while (bytes < length) bytes += this.#chunks[count++]!.length
    const taken = this.#chunks.splice(0, count)
    if (bytes > length) this.#chunks.unshift(taken.at(-1)!.subarray(length - bytes))
    this.#count(this.bytes - length, this.requests)
    return count === 1 ? taken[0]!.subarray(0, length) : Buffer.concat(taken, length)
  }

  /**
   * Leaves the remaining input for a later turn.
   * @param framesPerByte measured in the input that was read last
   */
  wait(now: number, framesPerByte: number): void {
    if (!this.isWaiting && now - this.#emptiedAt >= STANDING.breakMs) this.#since = now
    this.isWaiting = true
    this.#isStanding = now - this.#since >= STANDING.ms
    this.#count(this.bytes, this.#isStanding ? Math.floor(this.bytes * framesPerByte) : 0)
  }

  clear(now: number): void {
    if (!this.isWaiting && this.bytes === 0) return
    this.isWaiting = false
    this.#emptiedAt = now
    this.#chunks.length = 0
    this.#count(0, 0)
  }

  #count(bytes: number, requests: number): void {
    this.#all.bytes += bytes - this.bytes
    this.#all.requests += requests - this.requests
    this.bytes = bytes
    this.requests = requests
  }
}
