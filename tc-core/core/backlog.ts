// Applies several records of the log at once, as a replica does that starts. Most of their transactions begin and end within them, and leave nothing in the
// state but their outcome and their branch ids. So their effects are skipped without being read, which takes a fraction of the time.
import { Reader } from '../base/bytes.ts'
import {
  BranchAdded,
  BranchChanged,
  BranchRemoved,
  type Effect,
  HomeFreed,
  RowsUnlocked,
  readEffect,
  SessionBegun,
  SessionEnded,
  SessionTraced,
  StatusChanged,
  skipEffect
} from './effects.ts'
import type { State } from './state.ts'

/** Effects of which nothing is left when the transaction has ended. One with any other effect is applied as usual. */
const FLEETING: ReadonlySet<number> = new Set(
  [BranchAdded, BranchChanged, BranchRemoved, StatusChanged, RowsUnlocked, HomeFreed, SessionTraced].map((t) => t.code)
)
/** Where the XID is in an effect: behind the code and its length. */
const XID = 3

/** An effect that has not been read. */
interface Place {
  readonly bytes: Buffer
  readonly start: number
  /** Where its XID ends. */
  readonly rest: number
  readonly end: number
  transaction: Transaction | null
}

/** One that begins in these records. */
interface Transaction {
  readonly places: Place[]
  isSkipped: boolean
}

export class Backlog {
  readonly #r = new Reader(Buffer.alloc(0))
  /** For each record. */
  readonly #places: Place[][]
  /** By a hash of the XID. */
  readonly #open = new Map<number, Transaction>()

  /** @param payloads the effects of consecutive records. Throws on an unknown effect. */
  constructor(payloads: readonly Buffer[]) {
    this.#places = payloads.map((bytes) => this.#scan(bytes))
  }

  #scan(bytes: Buffer): Place[] {
    const places: Place[] = []
    for (const r = this.#r.reset(bytes, 0, bytes.length); r.left > 0; ) {
      const start = r.pos
      skipEffect(r)
      const rest = start + XID + ((bytes[start + 1]! << 8) | bytes[start + 2]!)
      const place = { bytes, start, rest, end: r.pos, transaction: null }
      this.#follow(place)
      places.push(place)
    }
    return places
  }

  #follow(place: Place): void {
    const code = place.bytes[place.start]!
    const hash = hashOf(place)
    const known = this.#open.get(hash)
    if (code === SessionBegun.code) {
      // If another one has the same hash, that one is no longer followed.
      place.transaction = { places: [place], isSkipped: false }
      this.#open.set(hash, place.transaction)
    } else if (known && hasSameXid(known.places[0]!, place)) {
      place.transaction = known
      known.places.push(place)
      known.isSkipped = code === SessionEnded.code
      if (!FLEETING.has(code)) this.#open.delete(hash)
    }
  }

  /** Applies the record with this number. Call it for all in order: only after the last one, the state is that of the log. */
  apply(record: number, state: State): void {
    for (const place of this.#places[record]!) {
      const { bytes, start, rest, end, transaction } = place
      if (!transaction?.isSkipped) state.apply(this.#read(place))
      else if (bytes[start] === BranchAdded.code) state.useBranchId(this.#r.reset(bytes, rest, end).i64())
      else if (bytes[start] === SessionEnded.code) this.#end(transaction, place, state)
    }
  }

  #end({ places }: Transaction, { bytes, start, rest }: Place, state: State): void {
    const status = bytes[rest]!
    if (!state.wantsEnded?.(this.#beginTimeOf(places[0]!), status))
      return state.outcomes.add(bytes.toString('utf8', start + XID, rest), status)
    // It is applied late, for the history. Others may have its rows by now.
    for (const place of places) {
      const effect = this.#read(place)
      state.apply(effect.type === BranchAdded.code ? { ...effect, rowsLocked: false } : effect)
    }
  }

  #read({ bytes, start, end }: Place): Effect {
    return readEffect(this.#r.reset(bytes, start, end))
  }

  /** Only the idempotency key follows it. */
  #beginTimeOf({ bytes, end }: Place): number {
    return this.#r.reset(bytes, end - 15, end).u53()
  }
}

/** Of the last digits, in which XIDs differ. */
function hashOf({ bytes, start, rest }: Place): number {
  let hash = 0
  for (let i = Math.max(start + XID, rest - 9); i < rest; i++) hash = (hash * 10 + bytes[i]!) & 0x3fff_ffff
  return hash
}

function hasSameXid(one: Place, other: Place): boolean {
  const length = one.rest - one.start
  if (other.rest - other.start !== length) return false
  for (let i = XID; i < length; i++) if (one.bytes[one.start + i] !== other.bytes[other.start + i]) return false
  return true
}
