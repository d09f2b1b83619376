// What the text of a statement hides: the work of views, routines, triggers, policies, defaults and cascades.
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { withDeadline } from '../../../tc-core/base/timing.ts'
import type { Dialect } from '../databases/database.ts'
import { ACCESSES, type Access, ANY_COLUMN, Effects, effectsOfBody } from '../databases/sql/effects.ts'
import type { Row } from '../databases/sql/row.ts'
import { HARMLESS, type Sql } from '../databases/sql/sql.ts'

/**
 * When the SQL of a definition runs: at a `call` of the name, or when the table of that name is used. What is done to
 * an `alias`, such as a view, is done to the tables that its SQL reads. A name that only `exists` has no SQL.
 * A `change` of the name `table.column` runs only if that column is set.
 * In place of SQL, a `key` has a column of the table's primary key.
 */
type Occasion = 'exists' | 'key' | 'call' | 'alias' | 'use' | 'insert' | 'change' | 'delete'
/** The SQL is null if it cannot be read. */
export type Definition = readonly [occasion: Occasion, name: string, sql: string | null]

/** The lookup needs a second connection while the caller holds one, and behind a proxy there may be no other. */
const LOOKUP_TIMEOUT_MS = 5_000
export const MAX_ABSENT_NAMES = 1_000
const UNKNOWN = Object.assign(new Effects(), { isUnknown: true })
/** The effects of a routine that cannot be read. It may also set any custom setting or user variable. */
const UNKNOWN_ROUTINE = effectsOfBody('SET @? = ?', 'mysql').add(UNKNOWN)

export class Catalog {
  readonly #dialect: Dialect
  readonly #fetch: () => Promise<readonly Definition[]>
  #byName = new Map<string, Definition[]>()
  readonly #effects = new WeakMap<Definition, Effects>()
  /** Names that the database did not define when they were first used, such as keywords and aliases. */
  readonly #absent = new Set<string>()
  #loading: Promise<void> | undefined

  constructor(dialect: Dialect, fetch: () => Promise<readonly Definition[]>) {
    this.#dialect = dialect
    this.#fetch = fetch
  }

  load(): Promise<void> {
    return (this.#loading ??= this.#fetch()
      .then((definitions) => definitions.flatMap(withAnyColumn))
      .then((definitions) => void (this.#byName = Map.groupBy(definitions, ([, name]) => name.toLowerCase())))
      .finally(() => (this.#loading = undefined)))
  }

  /**
   * The statement's effects, including the hidden ones. Never rejects. A new name may come from a migration, so the
   * definitions are then read again.
   * @param values the statement's parameters
   */
  async effectsOf(sql: Sql, values?: unknown): Promise<Effects> {
    const { effects } = sql
    const isNew = (name: string) => !this.#byName.has(name) && !this.#absent.has(name) && !HARMLESS.has(name)
    const names = [...effects.tables, ...effects.calls].filter(isNew)
    if (names.length === 0) return this.#expand(sql, values)
    const lookUp = async () => {
      await this.load()
      if (this.#absent.size > MAX_ABSENT_NAMES) this.#absent.clear()
      for (const name of names.filter(isNew)) this.#absent.add(name)
      return this.#expand(sql, values)
    }
    const inDoubt = () => this.#expand(sql, values).add(UNKNOWN)
    return withDeadline(systemRuntime, LOOKUP_TIMEOUT_MS, lookUp().catch(inDoubt), inDoubt)
  }

  #expand(sql: Sql, values: unknown): Effects {
    const all = new Effects().add(sql.effects)
    const hiddenTables: string[] = []
    const followed = new Set<string>()
    const follow = (occasion: Occasion, names: Iterable<string>, reading: Access = 'reads') => {
      for (const name of names) {
        const key = `${occasion} ${reading} ${name}`
        const found = this.#byName.get(name)?.filter((one) => one[0] === occasion) ?? []
        if (found.length === 0 || followed.has(key)) continue
        followed.add(key)
        for (const hidden of found.map((definition) => this.#read(definition))) {
          all.add(hidden, reading)
          hiddenTables.push(...hidden.tables)
        }
      }
    }
    for (let count = -1; count < followed.size;) {
      count = followed.size
      for (const access of ACCESSES) follow('alias', all[access], access)
      follow('call', all.calls)
      follow('use', all.tables)
      follow('insert', [...all.inserts, ...all.changes])
      follow('change', all.changes)
      for (const column of [...all.assigned])
        follow(
          'change',
          [...all.changes].map((table) => `${table}.${column}`)
        )
      if (all.mayDelete) follow('delete', all.changes)
    }
    const [table, second] = sql.effects.tables
    if (table && !second && sql.effects.inserts.size === 0 && !hiddenTables.includes(table))
      all.findRow = this.#rowFinder(sql, table, values)
    return all
  }

  #rowFinder(sql: Sql, table: string, values: unknown): Effects['findRow'] {
    const [key, second] = this.#byName.get(table)?.filter(([occasion]) => occasion === 'key') ?? []
    if (!key || second) return undefined
    let found: [Row | undefined] | undefined
    return () => (found ??= [sql.rowOf(table, key[2]!.toLowerCase(), values)])[0]
  }

  #read(definition: Definition): Effects {
    const [occasion, , sql] = definition
    if (sql === null) return occasion === 'call' ? UNKNOWN_ROUTINE : UNKNOWN
    if (!this.#effects.has(definition)) this.#effects.set(definition, effectsOfBody(sql, this.#dialect))
    return this.#effects.get(definition)!
  }
}

/** What the change of one column runs may also run if the column is not known. */
function withAnyColumn(definition: Definition): Definition[] {
  const [occasion, name, sql] = definition
  if (occasion !== 'change' || !name.includes('.')) return [definition]
  return [definition, [occasion, name.replace(/[^.]*$/, ANY_COLUMN), sql]]
}
