// What an open local transaction has done, and which statements a plain database would keep apart from that.
import { Effects } from '../databases/sql/effects.ts'
import { isAffected } from './session-state.ts'
import { UsedRows } from './used-rows.ts'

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
  readonly #written = new UsedRows()
  /** The rows that were read, with or without a lock. */
  readonly #read = new UsedRows()
  /** What others have done since the snapshot. */
  readonly #since = new Effects()

  constructor(sender: Sender) {
    this.#sender = sender
  }

  get hasWritten(): boolean {
    return this.#done.isUnknown || !this.#written.isEmpty
  }

  noteOwn(effects: Effects): void {
    this.#done.add(effects)
    this.#written.note([...effects.inserts, ...effects.changes], effects)
    this.#read.note([...effects.reads, ...effects.locks], effects)
  }

  /** Takes over the writes of a local transaction that has committed. */
  absorb(other: Footprint): void {
    this.#done.isUnknown ||= other.#done.isUnknown
    this.#written.add(other.#written)
    for (const table of other.#done.changes) this.#done.changes.add(table)
  }

  noteOther(effects: Effects): void {
    if (this.#sender.hasSnapshot && this.#done.reads.size > 0) this.#since.add(effects)
  }

  /** Whether a statement of another connection might see uncommitted work or a setting, or get past a lock. */
  excludes(other: Effects): boolean {
    const { locks, changes, isUnknown, tables } = this.#done
    if (this.hasSettingFor(other)) return true
    if (other.isUnknown) return isUnknown || tables.length > 0
    if (this.hasWrittenFor(other)) return true
    // Code that holds a lock may rely on all that it reads.
    const isGuarded = this.#sender.protectsReads || locks.size + changes.size > 0
    return isGuarded && this.#read.meets([...other.locks, ...other.inserts, ...other.changes], other)
  }

  /** Whether a setting that ends with this local transaction may affect the statement. */
  hasSettingFor(other: Effects): boolean {
    const { settings, isUnknown } = this.#done
    if (isUnknown && other.readsSettings) return true
    return settings.some(({ name, isLocal }) => isLocal && (other.onlySets || isAffected(other, name)))
  }

  /** Whether the statement may read, lock or change a row that was written here. */
  hasWrittenFor(other: Effects): boolean {
    const used = [...other.reads, ...other.locks, ...other.changes]
    return this.#done.isUnknown ? used.length > 0 : this.#written.meets(used, other)
  }

  /** Whether the tables that the statement reads have at most got new rows here. */
  hasOnlyInsertedFor({ reads }: Effects): boolean {
    return !this.#done.isUnknown && !meets(reads, this.#done.changes)
  }

  /** Like `excludes`, but as if the statement used whole tables instead of single rows. */
  excludesTableOf(other: Effects): boolean {
    return this.excludes(other.findRow ? new Effects().add(other) : other)
  }

  /** Whether the statement writes a table that this local transaction may have used. */
  overlaps({ inserts, changes }: Effects): boolean {
    return this.#done.isUnknown || meets(this.#done.tables, inserts, changes)
  }

  /** Whether a statement of this local transaction would read changes that its snapshot should hide. */
  isOutdatedFor({ reads, isUnknown }: Effects): boolean {
    const { inserts, changes, writes } = this.#since
    return isUnknown ? writes : meets(reads, inserts, changes)
  }
}
