// Finds the messages of transactions in one table, for operators. It never reads their inputs.
import { REPORT_MS } from '../../../tc-core/wire/leftovers.ts'
import type { StoredMessage } from '../../../tc-core/wire/message-questions.ts'
import type { Database } from '../databases/database.ts'
import { declaredName, messageIn, statesSql, xidOf } from './message-states.ts'
import { IS_OWN, MAX_KEYS } from './outbox.ts'
import { MAX_NAMES, storedNames } from './outbox-reports.ts'

/**
 * No index finds the chained messages of a transaction, because their XID is only in their stored text. So the search
 * reads this many of the oldest and of the newest unsent rows of each name.
 */
export const MAX_SEARCHED = 500
const NAMES_AT_ONCE = 16
/** The end of a stored text, which has the message's `Details`. It has room for an XID of 128 characters. */
const TAIL = 'RIGHT(input, 300)'
const XID_IN_TAIL = /[{,]"xid":("(?:[^"\\]|\\.)*")(?:,"traceparent":"[^"]*")?(?:,"isTimer":true)?\}$/

export interface Unsent {
  /** The ids by XID. */
  readonly ids: ReadonlyMap<string, readonly string[]>
  readonly isCut: boolean
}

export class OutboxSearch {
  readonly #database: Database
  readonly #application: string
  /** The declared names by the names under which their messages are stored. */
  readonly #declared: () => ReadonlyMap<string, string>
  #stored = { names: [] as readonly string[], until: -Infinity }

  constructor(database: Database, application: string, declared: () => ReadonlyMap<string, string>) {
    this.#database = database
    this.#application = application
    this.#declared = declared
  }

  async unsent(): Promise<Unsent> {
    // Another version of the service may store other names.
    if (performance.now() >= this.#stored.until) {
      const names = await storedNames(this.#database, this.#application)
      this.#stored = { names, until: performance.now() + REPORT_MS }
    }
    const oldest = await this.#ends([...new Set([...this.#declared().keys(), ...this.#stored.names])], 'ASC')
    const full = [...Map.groupBy(oldest, ({ name }) => name)].filter(([, rows]) => rows.length === MAX_SEARCHED)
    const newest = await this.#ends(
      full.map(([name]) => name),
      'DESC'
    )
    const all = new Map([...oldest, ...newest].map((row) => [row.id, row]))
    const byXid = Map.groupBy(all.values(), ({ xid }) => xid)
    // The oldest and the newest rows cover all rows of a name only if their times overlap. Equal times do not prove
    // that, because rows with the same time come in any order.
    const hasGap = full.some(([name, first]) => {
      const last = newest.filter((row) => row.name === name).map(({ created }) => created)
      return last.length === MAX_SEARCHED && Math.min(...last) >= Math.max(...first.map(({ created }) => created))
    })
    return {
      ids: new Map(byXid.entries().map(([xid, rows]) => [xid, rows.map(({ id }) => id)])),
      isCut: hasGap || this.#stored.names.length === MAX_NAMES
    }
  }

  async #ends(names: readonly string[], order: 'ASC' | 'DESC') {
    const { table, isUnsent } = statesSql(this.#database.dialect)
    const one = `(SELECT id, name, created, ${TAIL} FROM ${table} WHERE ${IS_OWN} AND ${isUnsent} ORDER BY created ${order} LIMIT ${MAX_SEARCHED})`
    const rows: unknown[][] = []
    for (const some of inGroups(names, NAMES_AT_ONCE)) {
      const values = some.flatMap((name) => [this.#application, name])
      rows.push(...(await this.#database.query(some.map(() => one).join(' UNION ALL '), values)))
    }
    return rows.map(([id, name, created, tail]) => ({
      id: String(id),
      name: String(name),
      created: Number(created),
      xid: xidIn(String(id), String(tail))
    }))
  }

  /** Reads rows by their primary keys. */
  async find(ids: readonly string[]): Promise<StoredMessage[]> {
    const { table, columnsWithoutInput } = statesSql(this.#database.dialect)
    // As in Outbox, the text is always the same, and `IS TRUE` keeps the planner from other indexes.
    const among = Array.from({ length: MAX_KEYS }, () => '?')
    const sql = `SELECT name, ${TAIL}, ${columnsWithoutInput} FROM ${table} WHERE id IN (${among}) AND (application = ?) IS TRUE`
    const rows: unknown[][] = []
    for (const some of inGroups(ids, MAX_KEYS))
      rows.push(...(await this.#database.query(sql, [...among.map((_, i) => some[i] ?? some[0]!), this.#application])))
    const declared = this.#declared()
    return rows.map(([stored, tail, ...columns]) => {
      const { key: id, state, attempts, error, dueAt } = messageIn(columns)
      return {
        id,
        name: declared.get(String(stored)) ?? declaredName(String(stored)),
        xid: xidIn(id, String(tail)),
        state: state === 'pausing' || (state === 'due' && error !== undefined) ? 'failing' : state,
        attempts,
        ...(error !== undefined && { error }),
        ...(dueAt !== undefined && { dueAt })
      }
    })
  }
}

function xidIn(key: string, tail: string): string {
  const quoted = XID_IN_TAIL.exec(tail)?.[1]
  return xidOf({ key, ...(quoted && { xid: JSON.parse(quoted) }) })
}

function* inGroups<T>(items: readonly T[], size: number): Generator<T[]> {
  for (let first = 0; first < items.length; first += size) yield items.slice(first, first + size)
}
