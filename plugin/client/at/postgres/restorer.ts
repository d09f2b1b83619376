// Undoes row changes in PostgreSQL. Our triggers record the undo too, and it counts only if the two cancel out exactly.
import { hasCode } from '../../common/errors.ts'
import { type Change, idOf, type KeyOf, netOf, type Row, valuesOf } from '../common/changes.ts'
import { cannotUndo, type Restorer } from '../common/engine.ts'
import { checkForeignKeys } from './foreign-keys.ts'
import {
  changesOf,
  codeOf,
  type Image,
  type PgClient,
  type PgTable,
  rowReader,
  select,
  selectJson,
  tableOf
} from './images.ts'
import { REFUSED, startCapture, TEXT_SETTINGS, TRIGGER } from './objects.ts'
import { lockStatement, undoStatement } from './undo-statement.ts'

/** After this time the connection is free for other rollbacks, and the coordinator repeats this one. */
const LOCK_TIMEOUT = '10s'
/** Bad values, violated constraints, or a cascade beyond the limits. Another attempt would fail as well. */
const PERMANENT = new RegExp(`^(22|23|${REFUSED})`)

const SETTINGS = [
  ...TEXT_SETTINGS,
  'xmloption = content',
  'array_nulls = on',
  `lock_timeout = '${LOCK_TIMEOUT}'`,
  'seata.committing = on'
]

const HAS_TRIGGERS = `WITH tree AS (
    SELECT coalesce(relid, root::regclass) AS id FROM json_array_elements_text($1) root LEFT JOIN pg_partition_tree(root::regclass) ON true)
  SELECT FROM pg_trigger, tree WHERE tgrelid = id AND NOT tgisinternal AND tgname <> '${TRIGGER}' AND tgenabled <> 'D'
  UNION ALL SELECT FROM pg_rewrite, tree WHERE ev_class = id AND ev_enabled <> 'D'`

/** Ways to divide changes that cannot be undone at once: by statement, then by row. */
const DIVISIONS = [({ statement }: Change) => statement, (_: Change, index: number) => index]

export class PgRestorer implements Restorer {
  readonly #client: PgClient
  /** Roots, by name. */
  readonly #tables = new Map<string, PgTable>()
  /** Also partitions, by oid. */
  readonly #relations = new Map<string, PgTable>()
  readonly #keyOf: KeyOf = (table) => this.#tables.get(table)?.key ?? []

  private constructor(client: PgClient) {
    this.#client = client
  }

  static async open(client: PgClient): Promise<PgRestorer> {
    const settings = SETTINGS.map((setting) => `SET LOCAL ${setting}`).join('; ')
    await client.query(`SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET CONSTRAINTS ALL DEFERRED; ${settings}`)
    return new PgRestorer(client)
  }

  async describe(name: string): Promise<PgTable | null> {
    const [[relation]] = (await select(this.#client, 'SELECT to_regclass($1)::oid', [name])) as [[string | null]]
    if (relation === null) return null
    // No migration may change the table between its description and the undo.
    await this.#client.query(`LOCK TABLE ${(await this.#describe(relation)).name} IN ROW EXCLUSIVE MODE`)
    const table = await this.#describe(relation)
    this.#tables.set(name, table)
    return table
  }

  async #describe(relation: string): Promise<PgTable> {
    const table = tableOf(await selectJson(this.#client, 'SELECT seata.describe($1)', [relation]))
    this.#relations.set(relation, table)
    return table
  }

  async lock(name: string, rows: readonly Row[]): Promise<Row[]> {
    const table = this.#tables.get(name)!
    const keys = JSON.stringify(rows.map((row) => valuesOf(row, table.key)))
    const read = rowReader(table)
    return (await select(this.#client, lockStatement(table), [keys])).map(([record]) => read(record!))
  }

  async restore(changes: readonly Change[]): Promise<void> {
    const client = this.#client
    const names = [...this.#tables.keys()]
    // Triggers of the user would change the restored rows, or write others. Turning them off turns off foreign keys as well.
    const hasTriggers = (await select(client, HAS_TRIGGERS, [JSON.stringify(names)])).length > 0
    if (hasTriggers) await client.query('SET LOCAL session_replication_role = replica')
    try {
      await this.#undo(changes, 0)
      if (hasTriggers) await checkForeignKeys(client, [...netOf(changes, this.#keyOf).values()])
      await client.query('SET CONSTRAINTS ALL IMMEDIATE')
    } catch (error) {
      throw PERMANENT.test(codeOf(error)) ? cannotUndo(names.join(', '), (error as Error).message, error) : error
    }
  }

  /**
   * One statement for the net effect needs no order for foreign keys, because they are checked at its end. Unique keys are checked row by row, so rows
   * that have swapped their values have to go back through the steps in between.
   */
  async #undo(changes: readonly Change[], depth: number): Promise<void> {
    const client = this.#client
    // The undo changes no more rows than the branch did, unless it cascades to those of others.
    await client.query(`SAVEPOINT seata_undo; ${startCapture(4 * changes.length, Number.MAX_SAFE_INTEGER)}`)
    try {
      await this.#undoAtOnce(changes)
    } catch (error) {
      const divide = DIVISIONS[depth]
      if (!divide || !(hasCode(error, 'SEATA_CANNOT_UNDO') || PERMANENT.test(codeOf(error)))) throw error
      await client.query('ROLLBACK TO SAVEPOINT seata_undo')
      for (const part of [...Map.groupBy(changes, divide).values()].reverse()) await this.#undo(part, depth + 1)
    }
    await client.query('RELEASE SAVEPOINT seata_undo')
  }

  async #undoAtOnce(changes: readonly Change[]): Promise<void> {
    const statement = undoStatement(changes, this.#tables)
    if (!statement) return
    await select(this.#client, statement.text, statement.values)
    const images = await selectJson<Image[]>(this.#client, 'SELECT seata.take_images()')
    for (const [relation] of images) if (!this.#relations.has(relation)) await this.#describe(relation)
    const undone = changesOf(images, [...this.#relations.values()])
    // Columns that were added meanwhile have no image.
    const columnsOf = new Map(changes.map(({ table, before, after }) => [table, Object.keys((before ?? after)!)]))
    const known = (table: string, row: Row | null) =>
      row && Object.fromEntries((columnsOf.get(table) ?? []).map((column) => [column, row[column] ?? null]))
    const foreign = undone.find(({ table }) => !columnsOf.has(table))
    const both = [
      ...changes,
      ...undone.map(({ table, before, after }) => ({ table, before: known(table, before), after: known(table, after) }))
    ]
    const left = foreign ?? netOf(both, this.#keyOf).values().next().value
    if (!left) return
    const row = foreign ? left.table : idOf(left.table, (left.before ?? left.after)!, this.#keyOf)
    throw cannotUndo(changes[0]!.table, `that would also change, or not restore, a row of ${row}`)
  }
}
