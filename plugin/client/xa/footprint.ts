// What an open local transaction has done, and which statements a plain database would keep apart from that.
// Rows are not known here, so whole tables count.
import { Effects } from '../databases/sql/effects.ts'
import { isAffected } from './session-state.ts'

/** A local transaction. */
export interface Sender {
  /** Its isolation level protects even its plain reads. */
  readonly protectsReads: boolean
  /** On a plain database, its reads would not see what others commit meanwhile. */
  readonly hasSnapshot: boolean
  /** Its ROLLBACK is queued behind its current statement, as after the query timeout of an ORM. */
  readonly isAbandoned?: boolean
}

const meets = (names: Iterable<string>, ...sets: ReadonlySet<string>[]): boolean =>
  [...names].some((name) => sets.some((set) => set.has(name)))

export class Footprint {
  readonly #sender: Sender
  readonly #done = new Effects()
  /** What others have done since the snapshot. */
  readonly #since = new Effects()

  constructor(sender: Sender) {
    this.#sender = sender
  }

  noteOwn(effects: Effects): void {
    this.#done.add(effects)
  }

  noteOther(effects: Effects): void {
    if (this.#sender.hasSnapshot && this.#done.reads.size > 0) this.#since.add(effects)
  }

  /** Whether a statement of another connection might see uncommitted work or a setting, or get past a lock. */
  excludes(other: Effects): boolean {
    const { reads, locks, inserts, changes, settings, isUnknown, tables } = this.#done
    if (settings.some(({ name, isLocal }) => isLocal && (other.onlySets || isAffected(other, name)))) return true
    const used = [...other.reads, ...other.locks, ...other.changes]
    if (other.isUnknown) return isUnknown || tables.length > 0
    if (isUnknown ? used.length > 0 || other.readsSettings : meets(used, inserts, changes)) return true
    // Code that holds a lock may rely on all that it reads.
    const guarded = this.#sender.protectsReads || locks.size + changes.size > 0 ? [locks, reads] : []
    return meets([...other.locks, ...other.inserts, ...other.changes], ...guarded)
  }

  /** Whether the statement writes a table that this local transaction may have used. */
  overlaps({ inserts, changes }: Effects): boolean {
    return this.#done.isUnknown || meets(this.#done.tables, inserts, changes)
  }

  /** Whether its own statement would read changes that its snapshot should hide. */
  isOutdatedFor({ reads, isUnknown }: Effects): boolean {
    const { inserts, changes, writes } = this.#since
    return isUnknown ? writes : meets(reads, inserts, changes)
  }
}
