// Automatic rollback for PostgreSQL and the driver `pg`.

import { SeataError } from '../../common/errors.ts'
import type { Session } from '../../databases/database.ts'
import type { Pools } from '../../databases/databases.ts'
import { type FoundTable, findOwnTable } from '../../databases/own-tables.ts'
import {
  ADAPT_TRIGGERS,
  type Constraints,
  type Engine,
  type Installation,
  type Limits,
  notInstalled,
  type Restorer
} from '../common/engine.ts'
import { type CapturedClient, PgCapture } from './capture.ts'
import { CONSTRAINTS } from './constraints.ts'
import { TRIGGER } from './describe.ts'
import { type PgClient, type PgTable, select, selectJson, tableOf } from './images.ts'
import { TABLES } from './migration.ts'
import { NEW_ID, VERSION } from './objects.ts'
import { PgRestorer } from './restorer.ts'

/** Whether row-level security limits a role that may read the table $1 directly. */
const EXPOSED = `SELECT FROM pg_class log, aclexplode(log.relacl) LEFT JOIN pg_roles ON pg_roles.oid = grantee
  WHERE log.oid = $1::regclass AND privilege_type = 'SELECT' AND grantee <> log.relowner AND rolbypassrls IS NOT TRUE AND EXISTS (
    SELECT FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid WHERE tgname = '${TRIGGER}' AND c.relrowsecurity AND c.relowner <> grantee)`

function exposureOf(undoLog: string): string {
  const remedy = undoLog.startsWith('seata.')
    ? 'revoke their privileges on it'
    : 'move it to the schema seata, as docs/reference/migration-tools.md shows'
  return `other roles can read rows in ${undoLog} that row-level security hides: ${remedy}`
}

const INSPECT = `SELECT json_build_object(
    'tables', coalesce(json_agg(seata.describe(oid)) FILTER (WHERE has_trigger), '[]'),
    'otherTables', coalesce(json_agg(seata.describe(oid)) FILTER (WHERE is_in_path AND NOT has_trigger), '[]'))
  FROM (${TABLES}) AS tables`

/** After this time the connection is free for other rollbacks, and the coordinator repeats this one. */
const LOCK_TIMEOUT_MS = 10_000
const UNDO_TIMEOUT_MS = 600_000

export class PostgresEngine implements Engine {
  readonly pools: Pools
  #undoLog: FoundTable | undefined
  #mayTurnOffTriggers = false

  constructor(pools: Pools) {
    this.pools = pools
  }

  capture(client: object, limits: Limits): PgCapture {
    const judge = (tables: readonly PgTable[]) => this.#judge(tables)
    return new PgCapture(client as CapturedClient, { limits, undoLog: () => this.#undoLog!, judge })
  }

  transaction<T>(work: (session: Session) => Promise<T>, database = this.pools.own): Promise<T> {
    return database.transaction(async (session) => {
      await session.query('SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL ROLE NONE')
      return work(session)
    })
  }

  inspect(): Promise<Installation> {
    return this.pools.own.transaction(async (session) => {
      const client = session.client as PgClient
      const undoLog = await findOwnTable(session, 'undo_log', 'session_user')
      const [[installation] = []] = await select(client, "SELECT to_regclass('seata.installation')")
      if (!undoLog || !installation) throw notInstalled('the database is not prepared for automatic rollback')
      const [[id, version] = []] = await readId(client)
      if (Number(version) !== VERSION)
        throw notInstalled(`the triggers have version ${version}, and not ${VERSION}`, SeataError)
      // Hosted databases have their own rules for who may turn off triggers, so we simply try it.
      await client.query('SAVEPOINT trial')
      const trial = client.query('SET LOCAL ROLE NONE; SET LOCAL session_replication_role = replica')
      this.#mayTurnOffTriggers = await trial.then(Boolean, () => false)
      await client.query('ROLLBACK TO SAVEPOINT trial')
      this.#undoLog = undoLog
      // Compiling these queries would take longer than running them.
      await client.query('SET LOCAL jit = off')
      const { tables, otherTables } = await selectJson<Record<'tables' | 'otherTables', PgTable[]>>(client, INSPECT)
      const constraints = await selectJson<Constraints>(client, CONSTRAINTS)
      const judged = tables.flatMap((table) => this.#judge([tableOf(table)]))
      const isLogExposed = (await select(client, EXPOSED, [undoLog.stored])).length > 0
      // Services with other search paths may each have an `undo_log`, and cannot stand in for each other.
      return {
        id: `${id} ${undoLog.stored}`,
        undoLog: undoLog.usable,
        warnings: isLogExposed ? [exposureOf(undoLog.stored)] : [],
        tables: judged,
        otherTables,
        constraints
      }
    })
  }

  /**
   * The undo of tables with triggers turns off all triggers, also those with which PostgreSQL checks deferrable keys.
   */
  #judge(tables: readonly PgTable[]): PgTable[] {
    const triggered = tables.find(({ hasTriggers }) => hasTriggers)
    const problemOf = ({ problem, hasTriggers, hasDeferrableKey }: PgTable) => {
      if (problem || !triggered) return problem
      if (hasTriggers && !this.#mayTurnOffTriggers)
        return `its triggers or rules would fire again: ${ADAPT_TRIGGERS}, or GRANT SET ON PARAMETER session_replication_role to the user`
      return hasDeferrableKey
        ? `its deferrable key cannot be checked while the triggers of ${triggered.name} are off: ${ADAPT_TRIGGERS}`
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

async function readId(client: PgClient): Promise<(string | null)[][]> {
  const sql = 'SELECT id, version FROM seata.installation ORDER BY id'
  const rows = await select(client, sql)
  if (rows.length > 0) return rows
  return select(client, `${NEW_ID}; ${sql}`).catch(() =>
    Promise.reject(notInstalled('seata.installation is empty', SeataError))
  )
}
