// The rows that some statements have used. A whole table counts, unless all of them have named their rows by key.
//
// The client tells rows apart only if a statement uses one table and names one primary key, as in `WHERE id = $1`. The
// key must be a single column, and its value a positive integer, a UUID or a word. Every other statement, including an
// `INSERT`, counts as using all rows of its tables. Dynamic SQL, also in a trigger, counts as writing all tables.
import type { Effects } from '../databases/sql/effects.ts'
import { mayBeSame } from '../databases/sql/row.ts'

type Finder = NonNullable<Effects['findRow']>

/** The limit for each table. With more statements, the whole table counts as used. */
export const MAX_KEYED_STATEMENTS = 1_000

export class UsedRows {
  readonly #byTable = new Map<string, Finder[] | 'all'>()

  get isEmpty(): boolean {
    return this.#byTable.size === 0
  }

  /** @param tables the statement's tables that count as used */
  note(tables: Iterable<string>, { findRow }: Effects): void {
    for (const table of tables) this.#add(table, findRow ? [findRow] : 'all')
  }

  add(other: UsedRows): void {
    for (const [table, used] of other.#byTable) this.#add(table, used)
  }

  #add(table: string, more: Finder[] | 'all'): void {
    const used = this.#byTable.get(table) ?? []
    const isAll = used === 'all' || more === 'all' || used.length + more.length > MAX_KEYED_STATEMENTS
    if (!isAll) used.push(...more)
    this.#byTable.set(table, isAll ? 'all' : used)
  }

  /** Whether the statement may use one of these rows, in one of these tables. */
  meets(tables: Iterable<string>, { findRow }: Effects): boolean {
    return [...tables].some((table) => {
      const used = this.#byTable.get(table)
      if (!used) return false
      const row = findRow?.()
      if (used === 'all' || row?.table !== table) return true
      return used.map((find) => find()).some((other) => other?.table !== table || mayBeSame(row, other))
    })
  }
}
