// Automatic rollback for PostgreSQL and the driver `pg`.

import { invalidOption } from '../../common/errors.ts'
import type { Database, Session } from '../../databases/database.ts'
import { type PgPool, PostgresDatabase } from '../../databases/postgres.ts'
import type { Branches } from '../common/connection.ts'
import { type Engine, type Installation, type Limits, notInstalled, type Restorer } from '../common/engine.ts'
import { type PgClient, type PgTable, select, selectJson, tableOf } from './images.ts'
import { OBJECTS, REMOVAL, TRIGGER, triggerOn, VERSION } from './objects.ts'
import { type Pool, poolMembers } from './pool.ts'
import { PgRestorer } from './restorer.ts'

/** The tables of the application, without partitions, those of extensions, and Seata's own. */
const TABLES = `SELECT c.oid, format('%I.%I', nspname, relname) AS name,
    EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p') AS has_key,
    EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgname = '${TRIGGER}') AS has_trigger,
    nspname = ANY (current_schemas(false)) AS is_in_path
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relkind IN ('r', 'p') AND NOT relispartition AND relpersistence <> 't' AND relname NOT IN ('undo_log', 'tcc_fence_log')
    AND nspname NOT IN ('seata', 'pg_catalog', 'information_schema')
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
  ORDER BY name`

const UNDO_LOG = `SELECT format('%I.%I', nspname, relname), to_regclass('seata.installation')
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = to_regclass('undo_log')`

const INSPECT = `SELECT json_build_object(
    'tables', coalesce(json_agg(seata.describe(oid)) FILTER (WHERE has_trigger), '[]'),
    'otherTables', coalesce(json_agg(name) FILTER (WHERE is_in_path AND NOT has_trigger), '[]'))
  FROM (${TABLES}) AS tables`

export class PostgresEngine implements Engine {
  readonly resourceId: string
  readonly database: Database
  readonly #pool: PgPool
  #undoLog = ''
  #mayTurnOffTriggers = false

  constructor(pool: PgPool) {
    this.#pool = pool
    this.database = new PostgresDatabase(pool).duplicate()
    // A client that is not connected knows the address, whether it is in a URL, the options or the environment.
    const { Client } = pool as unknown as { Client: new (options: object) => Record<string, string> }
    const { host = '', port, database } = new Client(pool.options)
    this.resourceId = `jdbc:postgresql://${host.includes(':') ? `[${host}]` : host}:${port}/${database}`
  }

  membersOfPool(branches: Branches, limits: Limits): Record<string, unknown> {
    const judge = (tables: readonly PgTable[]) => this.#judge(tables)
    return poolMembers(this.#pool as unknown as Pool, branches, { limits, undoLog: () => this.#undoLog, judge })
  }

  inspect(): Promise<Installation> {
    return this.database.transaction(async (session) => {
      const client = session.client as PgClient
      const [[undoLog, installation] = []] = await select(client, UNDO_LOG)
      if (!undoLog || !installation) throw notInstalled('the database is not prepared for automatic rollback')
      const [[id, version] = []] = await select(client, 'SELECT id, version FROM seata.installation')
      if (Number(version) !== VERSION) throw notInstalled(`the triggers have version ${version}, and not ${VERSION}`)
      // Hosted databases have their own rules for this privilege, so it is tried.
      await client.query('SAVEPOINT trial')
      const trial = client.query('SET LOCAL session_replication_role = replica')
      this.#mayTurnOffTriggers = await trial.then(Boolean, () => false)
      await client.query('ROLLBACK TO SAVEPOINT trial')
      this.#undoLog = undoLog
      const { tables, otherTables } = await selectJson<{ tables: PgTable[]; otherTables: string[] }>(client, INSPECT)
      return { id: id!, undoLog, tables: tables.flatMap((table) => this.#judge([tableOf(table)])), otherTables }
    })
  }

  /** The undo of tables with triggers turns off all triggers, also those with which PostgreSQL checks deferrable keys. */
  #judge(tables: readonly PgTable[]): PgTable[] {
    const triggered = tables.find(({ hasTriggers }) => hasTriggers)
    const problemOf = ({ problem, hasTriggers, hasDeferrableKey }: PgTable) => {
      if (problem || !triggered) return problem
      if (hasTriggers && !this.#mayTurnOffTriggers)
        return 'its triggers or rules would fire again: GRANT SET ON PARAMETER session_replication_role to the user'
      return hasDeferrableKey
        ? `its deferrable key cannot be checked while the triggers of ${triggered.name} are off`
        : null
    }
    return tables.map((table) => ({ ...table, problem: problemOf(table) }))
  }

  restorer(session: Session): Promise<Restorer> {
    return PgRestorer.open(session.client as PgClient)
  }
}

/** @param names default: all tables in the search path that have a primary key */
export async function postgresMigration(pool: PgPool, names?: readonly string[]): Promise<string[]> {
  const client = pool as unknown as PgClient
  const tables = await select(client, TABLES)
  const chosen = names ? [] : tables.filter(([, , hasKey, , isInPath]) => hasKey === 't' && isInPath === 't')
  for (const name of names ?? []) {
    const [[oid] = []] = await select(client, 'SELECT coalesce(to_regclass(quote_ident($1)), to_regclass($1))::oid', [
      name
    ])
    const table = tables.find(([id, , hasKey]) => id === oid && hasKey === 't')
    if (!table) throw invalidOption(name, 'a table with a primary key, and no partition')
    chosen.push(table)
  }
  return [...OBJECTS, ...chosen.flatMap(([, name]) => triggerOn(name!))]
}

export async function postgresRemoval(): Promise<string[]> {
  return [...REMOVAL]
}
