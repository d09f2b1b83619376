// Keeps sessions and owners of a snapshot packed while it is read, without creating objects for them.
import { type Reader, ShortInput } from '../../base/bytes.ts'
import { GlobalStatus } from '../../wire/messages/codes.ts'
import { MAX_PACKED_BYTES } from '../packed/packed-map.ts'
import { OwnerScan, SessionScan } from '../packed/scan.ts'
import type { State } from '../state/state.ts'

export class Adoption {
  readonly #state: State
  #bytes: Buffer | null = null
  /** The numbers of the segments that consist of `#bytes`; -1 if there is none yet. */
  #sessions = -1
  #owners = -1
  readonly #session = new SessionScan()
  readonly #owner = new OwnerScan()
  /** The next part belongs to an owner that has been read before. */
  continues = false

  constructor(state: State) {
    this.#state = state
  }

  /** The whole snapshot has been read. */
  end(): void {
    this.take(null)
    this.#state.sessions.settle()
    this.#state.locks.owners.settle()
  }

  /**
   * Sets the buffer that is being read, or null if there is none. Packed items may stay in it, so no other code may
   * change or reuse it.
   */
  take(bytes: Buffer | null): void {
    const { sessions, locks } = this.#state
    if (this.#sessions >= 0) sessions.release(this.#sessions)
    if (this.#owners >= 0) locks.owners.release(this.#owners)
    this.#bytes = bytes
    this.#sessions = -1
    this.#owners = -1
  }

  /**
   * Adopts the session whose first byte has been read. Returns false, and consumes nothing, if it has to become an
   * object.
   */
  session(r: Reader): boolean {
    const start = r.pos - 1
    const session = this.#session
    if (scanIfSmall(session, r) && session.status === GlobalStatus.Begin && session.debts === 0) {
      const { sessions } = this.#state
      if (this.#sessions < 0) this.#sessions = sessions.keep(this.#bytes!)
      sessions.adopt(session, this.#sessions, start, r.pos, ++this.#state.lastSequence)
      return true
    }
    r.pos = start + 1
    return false
  }

  /**
   * Like `session`, for an owner.
   * @param hasMore whether more holdings follow than were counted
   */
  owner(r: Reader, hasMore: (fragment: number) => boolean): boolean {
    const start = r.pos - 1
    const owner = this.#owner
    if (!this.continues && scanIfSmall(owner, r) && this.#isOrdinary(owner) && !hasMore(owner.fragment)) {
      const { locks } = this.#state
      if (this.#owners < 0) this.#owners = locks.owners.keep(this.#bytes!)
      locks.owners.adopt(owner, this.#owners, start, r.pos, ++locks.lastSequence)
      locks.count += owner.hashes.length
      return true
    }
    r.pos = start + 1
    return false
  }

  #isOrdinary({ fragment, rollbacking, holdings, hashes }: OwnerScan): boolean {
    if (rollbacking > 0 || fragment !== this.#state.fragment || hashes.length === 0) return false
    // If two branches have the same row, it must count only once, so such an owner becomes an object.
    return holdings === 1 || new Set(hashes).size === hashes.length
  }
}

/** Whether the item is small enough to be packed. Throws ShortInput if that cannot be known yet. */
function scanIfSmall(item: SessionScan | OwnerScan, r: Reader): boolean {
  const start = r.pos
  try {
    return item.read(r)
  } catch (error) {
    if (!(error instanceof ShortInput) || r.end - start <= MAX_PACKED_BYTES) throw error
    return false
  }
}
