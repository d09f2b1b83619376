// Undoes row changes in MySQL and MariaDB, in reverse order. The result counts only if the rows read as they did
// before, and no other has changed.
import { hasCode } from '../../common/errors.ts'
import { errnoOf, type Queryable, query, quoted, type Rows, textLiteral } from '../../databases/mysql-driver.ts'
import { type Change, idOf, isSameRow, type KeyOf, type NetChange, netOf, type Row } from '../common/changes.ts'
import { cannotUndo, type Restorer } from '../common/engine.ts'
import { type Catalog, columnsNamed, type KeySide, type MysqlTable, pathOf } from './catalog.ts'
import { START_UNDO, UNDOING } from './objects.ts'
import { batchesOf, matching, undoStatements } from './undo-statements.ts'
import { imageSql, rowOf } from './values.ts'
import type { CatalogWatch } from './watch.ts'

/** After this many seconds the connection is free for other rollbacks, and the coordinator repeats this one. */
const LOCK_TIMEOUT = 10

/**
 * Every value that a table can hold must be accepted again: zero dates, and 0 in an AUTO_INCREMENT column. Foreign keys
 * are checked afterwards, because their cascades would change the rows of others unnoticed.
 */
const SETTINGS = Object.entries({
  sql_mode: "'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES'",
  time_zone: "'+00:00'",
  foreign_key_checks: 0,
  unique_checks: 1,
  sql_auto_is_null: 0,
  sql_safe_updates: 0,
  sql_select_limit: '18446744073709551615',
  innodb_lock_wait_timeout: LOCK_TIMEOUT,
  lock_wait_timeout: LOCK_TIMEOUT
})
const BEGIN_UNDO = `SET ${SETTINGS.map(([name, value]) => `@seata_${name} = @@${name}, SESSION ${name} = ${value}`)}, ${START_UNDO}`
/** Gives the connection its settings back. */
export const END_UNDO = `SET ${SETTINGS.map(([name]) => `SESSION ${name} = @seata_${name}`)}, ${UNDOING} = NULL`

const NO_SUCH_TABLE = 1146
/** Bad values, violated constraints, or an error that a trigger raised. */
const PERMANENT_STATE = /^(22|23|45)/
const CHECK_VIOLATED = 3819

/** `before` is the row as it must be after the undo. `key` is any version of the row, and only supplies its key. */
interface Expected {
  readonly key: Row
  readonly before: Row | null
}

export class MysqlRestorer implements Restorer {
  readonly #connection: Queryable
  readonly #watch: CatalogWatch
  #catalog: Catalog
  readonly #keyOf: KeyOf = (table) => this.#table(table).key

  private constructor(connection: Queryable, watch: CatalogWatch) {
    this.#connection = connection
    this.#watch = watch
    this.#catalog = watch.last
  }

  static async open(connection: Queryable, watch: CatalogWatch): Promise<MysqlRestorer> {
    await query(connection, BEGIN_UNDO)
    return new MysqlRestorer(connection, watch)
  }

  async describe(name: string): Promise<MysqlTable | null> {
    try {
      // No migration may change the table between its description and the undo.
      await query(this.#connection, `SELECT 1 FROM ${name} WHERE FALSE FOR UPDATE`)
    } catch (error) {
      if (errnoOf(error) === NO_SUCH_TABLE) return null
      throw error
    }
    this.#catalog = await this.#watch.current()
    const table = this.#catalog.tables.get(name)
    // The undo needs no current triggers.
    return table ? { ...table, problem: table.defect } : null
  }

  /**
   * A trigger computes values with SET, or in a procedure. One that only inserts rows, as for an audit, is left out.
   */
  async triggerColumns(name: string): Promise<string[]> {
    const { lockName, columns } = this.#table(name)
    const programs = this.#catalog.programs.get(pathOf(this.#catalog.database, lockName)) ?? []
    const texts = programs.filter(({ kind }) => kind === 'trigger').map((trigger) => trigger.names()?.all)
    const uses = (column: string) =>
      texts.some(
        (words) =>
          !words || ((words.has('set') || words.has('call')) && [column, `new.${column}`].some((one) => words.has(one)))
      )
    return columns.map((column) => column.name).filter((column) => uses(column.toLowerCase()))
  }

  async lock(name: string, rows: readonly Row[]): Promise<Row[]> {
    const table = this.#table(name)
    const key = columnsNamed(table, table.key)
    const found: Row[] = []
    for (const batch of batchesOf(rows.map((row) => matching(key, row)))) {
      const sql = `SELECT ${imageSql(table.columns, 'target')} FROM ${name} AS target FORCE INDEX (${quoted(table.index)})
        WHERE ${batch.join(' OR ')} FOR UPDATE`
      for (const [image] of await query(this.#connection, sql)) {
        if (!image) throw cannotUndo(name, 'a row has grown beyond max_allowed_packet')
        found.push(rowOf(table.columns, image))
      }
    }
    return found
  }

  /**
   * The undo runs in UTC, where no TIMESTAMP is ambiguous. But a generated column such as DATE(created) was computed in
   * the time zone of the pool, so after a failure that zone is tried.
   */
  async restore(changes: readonly Change[]): Promise<void> {
    const hasGenerated = ({ table }: Change) => this.#table(table).columns.some(({ isGenerated }) => isGenerated)
    if (!changes.some(hasGenerated)) return this.#restore(changes)
    await query(this.#connection, 'SAVEPOINT seata_undo')
    await this.#restore(changes).catch(async (error) => {
      if (!hasCode(error, 'SEATA_CANNOT_UNDO')) throw error
      await query(this.#connection, 'ROLLBACK TO seata_undo')
      await query(this.#connection, `SET time_zone = @seata_time_zone, ${START_UNDO}`)
      await this.#restore(changes)
    })
  }

  async #restore(changes: readonly Change[]): Promise<void> {
    const byTable = Map.groupBy(changes, ({ table }) => table)
    const expected = new Map<string, Map<string, Expected>>()
    for (const [name, own] of byTable) {
      await this.#checkDefaults(this.#table(name), own)
      expected.set(name, await this.#expectedRows(name, own))
      for (const sql of undoStatements(this.#table(name), own)) await this.#query(name, sql)
    }
    const [[count] = []] = await query(this.#connection, `SELECT ${UNDOING}`)
    if (Number(count) > changes.reduce((sum, change) => sum + this.#firingsOf(change), 0))
      throw cannotUndo([...byTable.keys()].join(', '), 'a trigger of the application would change other rows')
    for (const [name, own] of byTable) {
      await this.#checkRows(name, expected.get(name)!)
      await this.#checkForeignKeys(this.#table(name), [...netOf(own, this.#keyOf).values()])
    }
  }

  /** How many of our triggers count the undo of a change. A table may have outdated ones beside the current one. */
  #firingsOf({ table, before, after }: Change): number {
    if (isSameRow(before, after)) return 0
    const event = !before ? 'delete' : !after ? 'insert' : 'update'
    return this.#table(table).triggers.filter((name) => name.endsWith(event)).length
  }

  /** Outside its strict mode, the server would invent a value for a column that was added after the row was deleted. */
  async #checkDefaults({ name, lockName, columns }: MysqlTable, changes: readonly Change[]): Promise<void> {
    const image = changes.find(({ after }) => !after)?.before
    const added = columns.filter((column) => image && !column.isGenerated && !Object.hasOwn(image, column.name))
    if (added.length === 0) return
    const required = await query(
      this.#connection,
      `SELECT column_name FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = ${textLiteral(lockName)}
        AND is_nullable = 'NO' AND column_default IS NULL AND extra NOT LIKE '%auto_increment%'`
    )
    const missing = added.find((column) => required.flat().includes(column.name))
    if (missing)
      throw cannotUndo(name, `a deleted row has no value for the new column ${missing.name}, which has no default`)
  }

  /** A row that the branch has changed and changed back is written too, and must stay as it is now. */
  async #expectedRows(name: string, changes: readonly Change[]): Promise<Map<string, Expected>> {
    const byId = (rows: readonly Row[]) => new Map(rows.map((row) => [idOf(name, row, this.#keyOf), row]))
    const net = netOf(changes, this.#keyOf)
    const written = [
      ...byId(
        changes.flatMap(({ before, after }) =>
          isSameRow(before, after) ? [] : [before, after].filter((row) => row !== null)
        )
      )
    ]
    const kept = byId(
      await this.lock(
        name,
        written.filter(([id]) => !net.has(id)).map(([, row]) => row)
      )
    )
    return new Map(
      written.map(([id, key]) => [id, { key, before: (net.has(id) ? net.get(id)!.before : kept.get(id)) ?? null }])
    )
  }

  async #checkRows(name: string, expected: ReadonlyMap<string, Expected>): Promise<void> {
    const keys = Array.from(expected.values(), ({ key }) => key)
    const rows = new Map((await this.lock(name, keys)).map((row) => [idOf(name, row, this.#keyOf), row]))
    for (const [id, { before }] of expected) {
      const row = rows.get(id) ?? null
      if (isSameRow(before, row)) continue
      const column = before && row && Object.keys(before).find((column) => before[column] !== row[column])
      throw cannotUndo(name, `${column ? `the column ${column} of ` : ''}the row ${id} would not be as before`)
    }
  }

  /** Rejects if the undo has left a row without its parent: either a restored row, or a row of another writer. */
  async #checkForeignKeys(table: MysqlTable, net: readonly NetChange[]): Promise<void> {
    for (const { name, child, parent } of this.#catalog.foreignKeys) {
      const conditions = (side: KeySide, image: 'before' | 'after') => {
        if (side.table !== table.name) return []
        const columns = columnsNamed(table, side.columns)
        return net
          .filter(({ before, after }) => columns.some(({ name }) => before?.[name] !== after?.[name]))
          .flatMap(({ [image]: row }) => (row ? matching(columns, row, child.columns) : []))
      }
      const joined = child.columns.map((name, i) => `target.${quoted(name)} = parent.${quoted(parent.columns[i]!)}`)
      for (const batch of batchesOf(new Set([...conditions(child, 'before'), ...conditions(parent, 'after')]))) {
        // As in the server's own check, the lock keeps the parent until the commit.
        const orphans = `SELECT 1 FROM ${child.table} AS target LEFT JOIN ${parent.table} AS parent ON ${joined.join(' AND ')}
          WHERE (${batch.join(' OR ')}) AND parent.${quoted(parent.columns[0]!)} IS NULL LIMIT 1 LOCK IN SHARE MODE`
        if ((await this.#query(table.name, orphans)).length > 0)
          throw cannotUndo(table.name, `a row of ${child.table} would have no parent for the foreign key ${name}`)
      }
    }
  }

  /** Rejects with SEATA_CANNOT_UNDO if another attempt would fail as well. */
  #query(table: string, sql: string): Promise<Rows> {
    return query(this.#connection, sql).catch((error) => {
      const isPermanent =
        PERMANENT_STATE.test(error.sqlState) || [CHECK_VIOLATED, NO_SUCH_TABLE].includes(errnoOf(error))
      throw isPermanent ? cannotUndo(table, error.message, error) : error
    })
  }

  #table(name: string): MysqlTable {
    return this.#catalog.tables.get(name)!
  }
}
