// The local transaction of a rollback in PostgreSQL: its settings, its locks, and what it does about triggers of the
// user.

import { SeataError } from '../../common/errors.ts'
import { type Change, type KeyOf, netOf, type Row, valuesOf } from '../common/changes.ts'
import { cannotUndo, type Restorer } from '../common/engine.ts'
import { TRIGGER, UNDOING } from './describe.ts'
import { checkForeignKeys } from './foreign-keys.ts'
import { changesOf, type Image, type PgClient, type PgTable, rowReader, select, selectJson, tableOf } from './images.ts'
import { TEXT_SETTINGS } from './objects.ts'
import { isPermanent, Replay } from './replay.ts'
import { lockStatement } from './undo-statement.ts'

const SETTINGS = [
  ...TEXT_SETTINGS,
  'xmloption = content',
  'array_nulls = on',
  // A role that the application sets on its connections may see only some rows, and a row that is not seen would count
  // as deleted.
  'ROLE NONE',
  'row_security = off',
  // A nested loop restores the rows in the order in which they are given.
  'enable_hashjoin = off',
  'enable_mergejoin = off',
  'seata.committing = on',
  `${UNDOING} = on`
]

/** A cascade to a table without our trigger leaves no images, but it shows in the statistics of this connection. */
const UNRECORDED_CHANGES = `SELECT DISTINCT conrelid::regclass, pg_stat_get_xact_tuples_deleted(conrelid) + pg_stat_get_xact_tuples_updated(conrelid) AS count
  FROM pg_constraint WHERE contype = 'f' AND NOT ARRAY[confdeltype, confupdtype] <@ '{a,r}'
    AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = conrelid AND tgname = '${TRIGGER}' AND tgenabled = 'A')`

/**
 * The triggers for updates of $1 that can compute values: those that run before the row is stored, or update others.
 */
const COMPUTING_TRIGGERS = `SELECT prosrc || ' ' || replace(encode(tgargs, 'escape'), chr(92) || '000', ' ') || ' '
    || coalesce(substring(pg_get_triggerdef(t.oid) FROM ' WHEN (.*) EXECUTE '), '')
  FROM pg_trigger t JOIN pg_proc p ON p.oid = tgfoid
  WHERE coalesce(pg_partition_root(tgrelid), tgrelid) = $1::oid AND NOT tgisinternal AND tgname <> '${TRIGGER}' AND tgenabled <> 'D'
    AND tgtype & 16 <> 0 AND (tgtype & 2 <> 0 OR prosrc ~* '[[:<:]](update[[:space:]]|perform[[:space:]]+(?![[:space:]]|pg_notify))')`
/** The row as a whole is given to a function, or is replaced. */
const PASSES_ROW = /[(,]\s*new(\.\*)?\s*[,)]|\bnew::/
const REPLACES_ROW = /\bnew\s*:=|\breturn\s+[\w.]+\s*\(/

export class PgRestorer implements Restorer {
  readonly #client: PgClient
  /** The tables by name, without partitions. */
  readonly #tables = new Map<string, PgTable>()
  /** The tables and their partitions, by oid. */
  readonly #relations = new Map<string, PgTable>()
  readonly #keyOf: KeyOf = (table) => this.#tables.get(table)?.key ?? []

  private constructor(client: PgClient) {
    this.#client = client
  }

  static async open(client: PgClient): Promise<PgRestorer> {
    const settings = SETTINGS.map((setting) => `SET LOCAL ${setting}`).join('; ')
    await client.query(`SET CONSTRAINTS ALL DEFERRED; ${settings}`)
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

  async triggerColumns(name: string, sharedColumns: ReadonlySet<string>): Promise<string[]> {
    const { relation, columns } = this.#tables.get(name)!
    const text = String(await select(this.#client, COMPUTING_TRIGGERS, [relation])).toLowerCase()
    const words = new Set(text.split(/[^\p{L}\w$]+/u))
    const all = columns.map((column) => column.name)
    const named = all.filter((column) => words.has(column.toLowerCase()) || text.includes(`"${column.toLowerCase()}"`))
    const usesAll = REPLACES_ROW.test(text) || (PASSES_ROW.test(text) && named.some((one) => !sharedColumns.has(one)))
    return usesAll ? all : named
  }

  async restore(changes: readonly Change[]): Promise<void> {
    const client = this.#client
    const names = [...this.#tables.keys()]
    // Triggers of the user would change the restored rows, or write others. Turning them off turns off foreign keys as
    // well.
    const hasTriggers = [...this.#tables.values()].some(({ hasTriggers }) => hasTriggers)
    if (hasTriggers) await client.query('SET LOCAL session_replication_role = replica')
    const counts = new Map((await select(client, UNRECORDED_CHANGES)) as [string, string][])
    try {
      await new Replay(changes, { client, tables: this.#tables, take: () => this.#take() }).run()
      if (hasTriggers) await checkForeignKeys(client, [...netOf(changes, this.#keyOf).values()])
      await client.query('SET CONSTRAINTS ALL IMMEDIATE')
    } catch (error) {
      if (error instanceof SeataError || !isPermanent(error)) throw error
      throw cannotUndo(names.join(', '), (error as Error).message, error)
    }
    for (const [table, count] of await select(client, UNRECORDED_CHANGES))
      if (count !== (counts.get(table!) ?? '0'))
        throw cannotUndo(names.join(', '), `that would cascade to rows of somebody else in ${table}`)
  }

  async #take(): Promise<Change[]> {
    const images = await selectJson<Image[]>(this.#client, 'SELECT seata.take_images()')
    for (const [relation] of images) if (!this.#relations.has(relation)) await this.#describe(relation)
    return changesOf(images, [...this.#relations.values()])
  }
}
