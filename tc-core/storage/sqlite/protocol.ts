// The queue between the process and its database thread, in shared memory. Writes are stored there in call order. A
// counter of requests wakes the thread, and a counter of answers wakes the process. Messages between threads are
// slower, because each one is serialized. They are used only for reads, for deletes, and for writes that do not fit; a
// slot in the queue marks their place in the order.

import type { MessagePort } from 'node:worker_threads'
import type { StoreFailure } from '../../base/store-failure.ts'

/** The shared memory of both sides. */
export interface Shared {
  readonly counts: SharedArrayBuffer
  readonly slots: SharedArrayBuffer
  readonly bytes: SharedArrayBuffer
}

export interface SqliteThreadData {
  readonly path: string
  /** Size of the write-ahead log that starts a checkpoint (pages). */
  readonly checkpointPages: number
  /** Whether a file that the thread leaves open stays open when the thread ends. */
  readonly keepsFilesOpen: boolean
  readonly shared: Shared
  readonly messages: MessagePort
}

/** An operation that is sent as a message. */
export type ThreadMessage =
  | { readonly kind: WriteKind; readonly key: string; readonly value: Uint8Array }
  | { readonly kind: 'getMany'; readonly keys: readonly string[] }
  | { readonly kind: 'firstKey'; readonly first: string; readonly last: string }
  | { readonly kind: 'delete'; readonly keys: readonly string[] }

/** The answer to a message, and to any operation that failed. */
export interface ThreadReply {
  readonly error?: StoreFailure
  readonly value?: unknown
}

/** What a slot contains. */
export const Kind = { Message: 0, SetIfAbsent: 1, Set: 2, Close: 3, HasPrefix: 4 } as const
/** Operations with a key and bytes, whose outcome is yes or no. */
export type WriteKind = typeof Kind.SetIfAbsent | typeof Kind.Set | typeof Kind.HasPrefix
/** The outcome of a slot's operation. */
export const Outcome = { No: 0, Yes: 1, Message: 2 } as const

/** Maximum number of unanswered operations; a power of two. */
const SLOTS = 1024
const BYTES = 8 * 1024 * 1024

const ASKED = 0
const ANSWERED = 1
const FLUSHES = 2
const CHECKPOINT = 3
const COUNTS = 4

/** The state of a checkpoint. */
export const Checkpoint = { None: 0, Asked: 1, Made: 2, Failed: 3 } as const

const KIND = 0
const AT = 1
const KEY_LENGTH = 2
const VALUE_LENGTH = 3
const OUTCOME = 4
const WORDS = 5

export function newShared(bytes = BYTES): Shared {
  return {
    counts: new SharedArrayBuffer(4 * COUNTS),
    slots: new SharedArrayBuffer(4 * WORDS * SLOTS),
    bytes: new SharedArrayBuffer(bytes)
  }
}

/** The common part of both sides. The 32-bit counters overflow, so only their differences are used. */
class Side {
  protected readonly counts: Int32Array
  protected readonly slots: Int32Array
  protected readonly bytes: Buffer

  constructor(shared: Shared) {
    this.counts = new Int32Array(shared.counts)
    this.slots = new Int32Array(shared.slots)
    this.bytes = Buffer.from(shared.bytes)
  }

  /** This count is never negative. It begins again at 0 after 2^32 flushes. */
  get flushes(): number {
    return Atomics.load(this.counts, FLUSHES) >>> 0
  }

  protected slot(count: number): number {
    return (count & (SLOTS - 1)) * WORDS
  }
}

/** The process's side. */
export class CallerSide extends Side {
  /** This side's copies of the counters. */
  #asked = this.counts[ASKED]!
  #answered = this.counts[ANSWERED]!
  /** Total bytes written until the start of the oldest unanswered operation, and until the next one. They only grow. */
  #start = 0
  #end = 0
  /** For each slot, the new value of `#start` once the slot is answered. */
  readonly #ends = new Float64Array(SLOTS)

  get isFull(): boolean {
    return ((this.#asked - this.#answered) | 0) >= SLOTS
  }

  /**
   * Queues a write, which the thread sees after `send`. Returns false if there is no space for its bytes. Must not be
   * called when the queue is full.
   */
  write(kind: WriteKind, key: string, value: Uint8Array): boolean {
    const size = this.bytes.length
    const keyLength = Buffer.byteLength(key)
    const length = keyLength + value.length
    let at = this.#end % size
    // An operation that does not fit before the end of the memory starts at its beginning.
    const skipped = at + length > size ? size - at : 0
    if (this.#end + skipped + length - this.#start > size) return false
    at = skipped > 0 ? 0 : at
    this.bytes.write(key, at)
    this.bytes.set(value, at + keyLength)
    this.#end += skipped + length
    const slot = this.slot(this.#asked)
    this.slots[slot + AT] = at
    this.slots[slot + KEY_LENGTH] = keyLength
    this.slots[slot + VALUE_LENGTH] = value.length
    this.ask(kind)
    return true
  }

  /** Queues a message that has already been posted, or the request to close. The thread sees it after `send`. */
  ask(kind: number): void {
    this.slots[this.slot(this.#asked) + KIND] = kind
    this.#ends[this.#asked & (SLOTS - 1)] = this.#end
    this.#asked = (this.#asked + 1) | 0
  }

  /** Passes everything that was queued to the thread, which executes it as one transaction. */
  send(): void {
    Atomics.store(this.counts, ASKED, this.#asked)
    Atomics.notify(this.counts, ASKED)
  }

  /** Returns the outcome of the oldest operation whose answer was not taken yet; -1 if there is no answer. */
  takeOutcome(): number {
    if (Atomics.load(this.counts, ANSWERED) === this.#answered) return -1
    this.#start = this.#ends[this.#answered & (SLOTS - 1)]!
    const outcome = this.slots[this.slot(this.#answered) + OUTCOME]!
    this.#answered = (this.#answered + 1) | 0
    return outcome
  }

  /** Resolves when there is an answer to take. Returns undefined if there is one already. */
  whenAnswered(): Promise<unknown> | undefined {
    const { async, value } = Atomics.waitAsync(this.counts, ANSWERED, this.#answered)
    return async ? value : undefined
  }
}

/** The database thread's side. */
export class ThreadSide extends Side {
  #answered = this.counts[ANSWERED]!

  /**
   * Returns the number of unanswered operations. If there are none, waits until it is woken, by a request or by a
   * finished checkpoint.
   */
  wait(ms = Number.POSITIVE_INFINITY): number {
    if (Atomics.load(this.counts, ASKED) === this.#answered) Atomics.wait(this.counts, ASKED, this.#answered, ms)
    return (Atomics.load(this.counts, ASKED) - this.#answered) | 0
  }

  /** The kind of the n-th unanswered operation. */
  kind(n: number): number {
    return this.slots[this.slot(this.#answered + n) + KIND]!
  }

  key(n: number): string {
    const slot = this.slot(this.#answered + n)
    const at = this.slots[slot + AT]!
    return this.bytes.toString('utf8', at, at + this.slots[slot + KEY_LENGTH]!)
  }

  value(n: number): Uint8Array {
    const slot = this.slot(this.#answered + n)
    const at = this.slots[slot + AT]! + this.slots[slot + KEY_LENGTH]!
    return this.bytes.subarray(at, at + this.slots[slot + VALUE_LENGTH]!)
  }

  setOutcome(n: number, outcome: number): void {
    this.slots[this.slot(this.#answered + n) + OUTCOME] = outcome
  }

  /** Answers the oldest `count` operations. Their outcomes must be in their slots. */
  answer(count: number): void {
    this.#answered = (this.#answered + count) | 0
    Atomics.store(this.counts, ANSWERED, this.#answered)
    Atomics.notify(this.counts, ANSWERED)
  }

  countFlushes(times: number): void {
    Atomics.add(this.counts, FLUSHES, times)
  }

  /** The state of the requested checkpoint. `Made` and `Failed` are returned only once. */
  takeCheckpoint(): number {
    const state = Atomics.load(this.counts, CHECKPOINT)
    if (state !== Checkpoint.Asked) Atomics.store(this.counts, CHECKPOINT, Checkpoint.None)
    return state
  }

  /** Like `takeCheckpoint`, but waits until the checkpoint has ended, for `ms` at most. */
  waitForCheckpoint(ms: number): number {
    Atomics.wait(this.counts, CHECKPOINT, Checkpoint.Asked, ms)
    return this.takeCheckpoint()
  }

  requestCheckpoint(): void {
    Atomics.store(this.counts, CHECKPOINT, Checkpoint.Asked)
    Atomics.notify(this.counts, CHECKPOINT)
  }
}

/** The checkpoint thread's side. */
export class CheckpointSide extends Side {
  /** Waits for a request. */
  wait(): void {
    for (;;) {
      const state = Atomics.load(this.counts, CHECKPOINT)
      if (state === Checkpoint.Asked) return
      Atomics.wait(this.counts, CHECKPOINT, state)
    }
  }

  /** Reports the result and wakes the database thread. */
  end(state: typeof Checkpoint.Made | typeof Checkpoint.Failed): void {
    Atomics.store(this.counts, CHECKPOINT, state)
    Atomics.notify(this.counts, CHECKPOINT)
    Atomics.notify(this.counts, ASKED)
  }
}
