// A column named `version` may be data, such as the version of the terms that a customer has accepted. Optimistic
// locking compares its counter, or counts it up in SQL. So a column that is only given a value is taken for data.
import type { Captured } from './engine.ts'

export const AMBIGUOUS_COLUMN = 'version'

const MENTIONS = /(?<![:@])\bversion\b/g
/** These name the column without reading its old value. */
const NO_READS = /\breturning\b[^=']*$|\bexcluded"?\."?version\b|\bvalues\(`?version\b/g
const WRITE = /\b(update|into)\s+([^\s(]+)/

/** Tracks the statements of one local transaction. */
export class AssignedVersions {
  /** By table: whether all writes that name the column only assign it. */
  readonly #isAssigned = new Map<string, boolean>()

  note(sql: string): void {
    if (!/version/i.test(sql)) return
    const text = sql.toLowerCase().replace(NO_READS, '')
    const [, verb, table] = WRITE.exec(text) ?? []
    // Of an INSERT, only the part for an existing row counts.
    const update = verb === 'into' && !/\bmerge\b/.test(text) ? (/\bupdate\b.*/s.exec(text)?.[0] ?? '') : text
    const mentions = update.match(MENTIONS)?.length
    if (!table || !mentions) return
    const isAssigned = mentions === 1 && /(\b(set|update)\s|,)\s*[\w."`]*\bversion["`]?\s*=/.test(update)
    this.#isAssigned.set(bareName(table), isAssigned && this.#isAssigned.get(bareName(table)) !== false)
  }

  mark(captured: Captured): Captured {
    if (this.#isAssigned.size === 0) return captured
    const changes = captured.changes.map((change) =>
      this.#isAssigned.get(bareName(change.table)) ? { ...change, assignsVersion: true } : change
    )
    return { ...captured, changes }
  }
}

function bareName(table: string): string {
  return table.toLowerCase().replace(/^.*\.|["`]/g, '')
}
