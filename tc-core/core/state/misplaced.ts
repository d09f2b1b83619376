// Counts the kinds of transactions that began here although another fragment guards their first rows. A gateway learns
// this by itself only if the TM and the RM are both connected to it, so the leader tells all gateways. A note of the
// leader, not state.
import { type KindHome, kindOf } from '../../homes/kinds.ts'
import type { Session } from '../model/global-session.ts'

/** Kinds that are counted between two reports, and the most frequent ones that are reported. */
const MAX_COUNTED = 1_024
const MAX_REPORTED = 64

type Named = Pick<Session, 'applicationId' | 'transactionName'>

export class Misplaced {
  /** `count`: by how many the misplaced transactions outnumber the others. */
  readonly #kinds = new Map<number, { home: number; count: number }>()
  /** Caches the last kind that was calculated, because the next transaction is often of the same kind. */
  #last = { applicationId: '', transactionName: '', kind: kindOf('', Buffer.alloc(0)) }

  /** A transaction has locked its first rows here. A few exceptions must not move its kind away. */
  addWellPlaced(session: Named): void {
    const known = this.#kinds.size > 0 && this.#kinds.get(this.#kindOf(session))
    if (known) known.count--
  }

  add(session: Named, home: number): void {
    const kind = this.#kindOf(session)
    const known = this.#kinds.get(kind)
    if (known) {
      known.home = home
      known.count++
    } else if (this.#kinds.size < MAX_COUNTED) this.#kinds.set(kind, { home, count: 1 })
  }

  /**
   * Returns the kinds since the last call. Those that occurred once, such as names with the number of an order, are
   * left out, because they would push out useful ones.
   */
  take(): KindHome[] {
    const repeated = [...this.#kinds].filter(([, { count }]) => count > 1)
    this.#kinds.clear()
    repeated.sort(([, a], [, b]) => b.count - a.count)
    return repeated.slice(0, MAX_REPORTED).map(([kind, { home }]) => [kind, home])
  }

  #kindOf({ applicationId, transactionName }: Named): number {
    if (this.#last.transactionName !== transactionName || this.#last.applicationId !== applicationId)
      this.#last = { applicationId, transactionName, kind: kindOf(applicationId, Buffer.from(transactionName)) }
    return this.#last.kind
  }
}
