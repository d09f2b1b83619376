// Finds statements that undo the changes of a branch in PostgreSQL. Our triggers record the undo too, and the two sets
// of changes have to cancel out exactly.
import { hasCode } from '../../common/errors.ts'
import { type Change, idOf, type KeyOf, type NetChange, netOf, type Row } from '../common/changes.ts'
import { cannotUndo } from '../common/engine.ts'
import { codeOf, type PgClient, type PgTable, select } from './images.ts'
import { REFUSED, startCapture } from './objects.ts'
import { undoStatement } from './undo-statement.ts'

/** Bad values, violated constraints, or a cascade beyond the limit. The same statement would fail again. */
const PERMANENT = new RegExp(`^(22|23|${REFUSED})`)
/** A cascade may change rows that were just restored, and correcting these rows may cascade again. */
const MAX_PASSES = 8

export function isPermanent(error: unknown): boolean {
  return hasCode(error, 'SEATA_CANNOT_UNDO') || PERMANENT.test(codeOf(error))
}

export interface ReplayOptions {
  readonly client: PgClient
  readonly tables: ReadonlyMap<string, PgTable>
  /** The changes since the last call. */
  take(): Promise<Change[]>
}

export class Replay {
  readonly #options: ReplayOptions
  readonly #changes: readonly Change[]
  readonly #keyOf: KeyOf
  /** The ids of all rows that the branch has touched. */
  readonly #ids = new Set<string>()
  /** The columns of the images, by table. Columns that were added later are left alone. */
  readonly #columns = new Map<string, string[]>()
  /** The changes that are being undone, and those of the undo. Their net effect is what remains to be done. */
  #history: readonly NetChange[] = []

  constructor(changes: readonly Change[], options: ReplayOptions) {
    this.#options = options
    this.#changes = changes
    this.#keyOf = (table) => options.tables.get(table)!.key
    for (const { table, before, after } of changes) {
      for (const row of [before, after]) if (row) this.#ids.add(idOf(table, row, this.#keyOf))
      if (!this.#columns.has(table)) this.#columns.set(table, Object.keys((before ?? after)!))
    }
  }

  /**
   * First tries one statement for the net effect, which needs no order for foreign keys, because they are checked at
   * its end. Unique keys are checked row by row, so rows that have swapped or shifted their values are restored
   * statement by statement, or row by row.
   */
  async run(): Promise<void> {
    this.#history = this.#changes
    if (await this.#attempt(() => this.#finish())) return
    const statements = [...Map.groupBy(this.#changes, ({ statement }) => statement).values()]
    for (const changes of statements.reverse()) await this.#undoStatement(changes)
  }

  /**
   * The table that a statement has changed itself comes first. Taking its rows back also takes back most of their
   * cascades.
   */
  async #undoStatement(changes: readonly Change[]): Promise<void> {
    this.#history = changes
    for (const rows of Map.groupBy(changes, ({ table }) => table).values()) {
      if (await this.#attempt(() => this.#finish())) return
      const undone: NetChange[] = []
      for (const row of rows.reverse()) await this.#attempt(async () => undone.push(...(await this.#apply([row]))))
      this.#history = this.#history.concat(undone)
    }
    await this.#finish()
  }

  async #finish(): Promise<void> {
    let history = this.#history
    for (let passes = 0; ; passes++) {
      const left = netOf(history, this.#keyOf)
      if (left.size === 0) return
      for (const [id, { table, before }] of left) {
        if (before && !this.#ids.has(id))
          throw cannotUndo(table, `that would cascade to the row ${id} of somebody else`)
        if (passes === MAX_PASSES) throw cannotUndo(table, `the row ${id} does not get its old values back`)
      }
      history = history.concat(await this.#apply(history))
    }
  }

  /** Resolves with what has really changed. */
  async #apply(changes: readonly NetChange[]): Promise<NetChange[]> {
    const { client, tables, take } = this.#options
    const statement = undoStatement(changes, tables)
    if (!statement) return []
    // Limits the undo: if it changes far more rows than the branch did, it has cascaded to rows of other writers.
    await client.query(startCapture(4 * this.#changes.length, Number.MAX_SAFE_INTEGER))
    await select(client, statement.text, statement.values)
    return (await take()).map(({ table, before, after }) => {
      const columns = this.#columns.get(table)
      if (!columns) throw cannotUndo(this.#changes[0]!.table, `that would cascade to rows of somebody else in ${table}`)
      const known = (row: Row | null) =>
        row && Object.fromEntries(columns.map((column) => [column, row[column] ?? null]))
      return { table, before: known(before), after: known(after) }
    })
  }

  /** False if the work cannot succeed now. It has then changed nothing. */
  async #attempt(work: () => Promise<unknown>): Promise<boolean> {
    const { client } = this.#options
    await client.query('SAVEPOINT seata_undo')
    try {
      await work()
      await client.query('RELEASE seata_undo')
      return true
    } catch (error) {
      if (!isPermanent(error)) throw error
      await client.query('ROLLBACK TO seata_undo; RELEASE seata_undo')
      return false
    }
  }
}
