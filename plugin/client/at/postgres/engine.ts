// Automatic rollback for PostgreSQL and the driver `pg`.

import { formatAddress } from '../../../../tc-core/base/address.ts'
import { invalidOption } from '../../common/errors.ts'
import type { Database, Session } from '../../databases/database.ts'
import { type FoundTable, findOwnTable } from '../../databases/own-tables.ts'
import { type PgPool, PostgresDatabase } from '../../databases/postgres.ts'
import type { Branches } from '../common/connection.ts'
import { type Engine, type Installation, type Limits, notInstalled, type Restorer } from '../common/engine.ts'
import { TRIGGER } from './describe.ts'
import { type PgClient, type PgTable, select, selectJson, tableOf } from './images.ts'
import { OBJECTS, REMOVAL, VERSION } from './objects.ts'
import { type Pool, poolMembers } from './pool.ts'
import { PgRestorer } from './restorer.ts'

/** The tables of the application, without partitions, those of extensions, and Seata's own. */
const TABLES = `SELECT c.oid, format('%I.%I', nspname, relname) AS name,
    EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p') AS has_key,
    EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgname = '${TRIGGER}') AS has_trigger,
    nspname = ANY (current_schemas(false)) AS is_in_path,
    format('CALL seata.watch(%L)', format('%I.%I', nspname, relname)) AS migration
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relkind IN ('r', 'p') AND NOT relispartition AND relpersistence <> 't' AND relname NOT IN ('undo_log', 'tcc_fence_log')
    AND nspname NOT IN ('seata', 'pg_catalog', 'information_schema')
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
  ORDER BY name`

/** Whether row-level security limits a role that may read the table $1 directly. */
const EXPOSED = `SELECT FROM pg_class log, aclexplode(log.relacl) LEFT JOIN pg_roles ON pg_roles.oid = grantee
  WHERE log.oid = $1::regclass AND privilege_type = 'SELECT' AND grantee <> log.relowner AND rolbypassrls IS NOT TRUE AND EXISTS (
    SELECT FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid WHERE tgname = '${TRIGGER}' AND c.relrowsecurity AND c.relowner <> grantee)`

const INSPECT = `SELECT json_build_object(
    'tables', coalesce(json_agg(seata.describe(oid)) FILTER (WHERE has_trigger), '[]'),
    'readOnly', coalesce(json_agg(name) FILTER (WHERE NOT has_table_privilege(oid, 'INSERT, UPDATE, DELETE')), '[]'),
    'otherTables', coalesce(json_agg(name) FILTER (WHERE is_in_path AND NOT has_trigger), '[]'))
  FROM (${TABLES}) AS tables`

/** After this time the connection is free for other rollbacks, and the coordinator repeats this one. */
const LOCK_TIMEOUT_MS = 10_000
const UNDO_TIMEOUT_MS = 600_000

export class PostgresEngine implements Engine {
  readonly resourceId: string
  readonly database: Database
  readonly #pool: PgPool
  #undoLog: FoundTable | undefined
  #mayTurnOffTriggers = false

  constructor(pool: PgPool) {
    this.#pool = pool
    this.database = new PostgresDatabase(pool).duplicate()
    // A client that is not connected knows the address, whether it is in a URL, the options or the environment.
    const { Client } = pool as unknown as { Client: new (options: object) => Record<string, string> }
    const { host = '', port, database } = new Client(pool.options)
    this.resourceId = `jdbc:postgresql://${formatAddress({ host, port: Number(port) })}/${database}`
  }

  membersOfPool(branches: Branches, limits: Limits): Record<string, unknown> {
    const judge = (tables: readonly PgTable[]) => this.#judge(tables)
    return poolMembers(this.#pool as unknown as Pool, branches, { limits, undoLog: () => this.#undoLog!, judge })
  }

  inspect(): Promise<Installation> {
    return this.database.transaction(async (session) => {
      const client = session.client as PgClient
      const undoLog = await findOwnTable(session, 'undo_log', 'session_user')
      const [[installation] = []] = await select(client, "SELECT to_regclass('seata.installation')")
      if (!undoLog || !installation) throw notInstalled('the database is not prepared for automatic rollback')
      const [[id, version] = []] = await select(client, 'SELECT id, version FROM seata.installation')
      if (Number(version) !== VERSION) throw notInstalled(`the triggers have version ${version}, and not ${VERSION}`)
      // Hosted databases have their own rules for this privilege, so it is tried.
      await client.query('SAVEPOINT trial')
      const trial = client.query('SET LOCAL ROLE NONE; SET LOCAL session_replication_role = replica')
      this.#mayTurnOffTriggers = await trial.then(Boolean, () => false)
      await client.query('ROLLBACK TO SAVEPOINT trial')
      this.#undoLog = undoLog
      type Inspected = { tables: PgTable[]; readOnly: string[]; otherTables: string[] }
      const { tables, readOnly, otherTables } = await selectJson<Inspected>(client, INSPECT)
      // A table that this user only reads must not fail the start.
      const judged = tables
        .flatMap((table) => this.#judge([tableOf(table)]))
        .map((table) => (readOnly.includes(table.name) ? { ...table, problem: null } : table))
      const isLogExposed = (await select(client, EXPOSED, [undoLog.stored])).length > 0
      // Services with other search paths may each have an `undo_log`, and cannot stand in for each other.
      return { id: `${id} ${undoLog.stored}`, undoLog: undoLog.usable, isLogExposed, tables: judged, otherTables }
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

  /** One rollback may take longer than the limits that the application has chosen for each of its statements. */
  async restorer(session: Session): Promise<Restorer> {
    const client = session.client as PgClient
    await client.query(`SET LOCAL lock_timeout = ${LOCK_TIMEOUT_MS}; SET LOCAL statement_timeout = ${UNDO_TIMEOUT_MS}`)
    return PgRestorer.open({
      query: (query) =>
        client.query({ ...(typeof query === 'string' ? { text: query } : query), query_timeout: UNDO_TIMEOUT_MS })
    })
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
  return [...OBJECTS, ...chosen.map((table) => table.at(-1)!)]
}

export async function postgresRemoval(): Promise<string[]> {
  return [...REMOVAL]
}
