// Applies a migration to PostgreSQL. It uses no locks or settings of a session, so it also works through a pooler.
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { POSTGRES_INDEXES, type PostgresIndex } from '../branches/tables.ts'
import type { Database, Session } from '../databases/database.ts'

export interface Limits {
  /** For a lock of a table, or for the end of older transactions. */
  readonly tableSeconds: number
  /** For another process that migrates the same database. */
  readonly migrationSeconds: number
}

const POLL_MS = 50

/** A text may have several statements, and a question mark in it is no parameter. */
const send = ({ client }: Session, sql: string) => (client as { query(sql: string): Promise<unknown> }).query(sql)

/**
 * Each statement is a transaction of its own. A single transaction would lock several tables, and could deadlock with
 * the application.
 * @param database has three connections
 * @param statements without semicolons
 */
export async function applyToPostgres(
  database: Database,
  statements: readonly string[],
  limits: Limits
): Promise<void> {
  await database.withConnection(async (session) => {
    const tables = await session.query("SELECT 'seata.' || tablename FROM pg_tables WHERE schemaname = 'seata'")
    // A new table is empty, so its indexes are built at once.
    const online = POSTGRES_INDEXES.filter(({ table }) => tables.flat().includes(table))
    for (const sql of statements) {
      const index = online.find((one) => one.sql === sql)
      await inTurn(session, limits, () => (index ? build(index, session, database, limits) : send(session, sql)))
    }
  })
}

/**
 * Runs the work in a transaction that has the lock of all migrations. It polls for that, because a statement that waits
 * holds a snapshot, for whose end the build of an index would wait in turn.
 */
async function inTurn(session: Session, limits: Limits, work: () => Promise<unknown>): Promise<void> {
  const end = performance.now() + 1_000 * limits.migrationSeconds
  // PostgreSQL goes on building an index after the migrating process has been killed, although that process's lock is
  // gone. So also wait until no such build runs.
  const isBuilding = `SELECT FROM pg_stat_progress_create_index JOIN pg_stat_activity USING (pid, datname)
    WHERE datname = current_database() AND query LIKE '/* fastify-seata migrate %'`
  for (;;) {
    const [[isOurs] = []] = await session.query(
      `BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = '${limits.tableSeconds}s';
       SET LOCAL idle_in_transaction_session_timeout = 0;
       SELECT (pg_try_advisory_xact_lock(hashtext('fastify-seata migrate')) AND NOT EXISTS (${isBuilding}))::text`
    )
    if (isOurs === 'true') break
    await send(session, 'ROLLBACK')
    if (performance.now() > end) throw new Error(`another migration has not ended within ${limits.migrationSeconds} s`)
    await sleep(POLL_MS)
  }
  try {
    await work()
    await send(session, 'COMMIT')
  } catch (error) {
    await send(session, 'ROLLBACK').catch(() => {})
    throw error
  }
}

/** Builds a missing index without stopping writes. A build that was interrupted has left an invalid one. */
async function build({ name, on }: PostgresIndex, session: Session, database: Database, limits: Limits): Promise<void> {
  const [[isValid] = []] = await session.query(
    `SELECT indisvalid::text FROM pg_index WHERE indexrelid = to_regclass('seata.${name}')`
  )
  if (isValid === 'true') return
  await database.withConnection(async (builder) => {
    if (isValid) await sendWatched(`DROP INDEX CONCURRENTLY seata.${name}`, builder, database, limits)
    await sendWatched(`CREATE INDEX CONCURRENTLY ${name} ON ${on}`, builder, database, limits)
  })
}

/**
 * The statement cannot run in a transaction, so it has no `SET LOCAL`. The watcher cancels it if it waits too long.
 * @param watcher is not the transaction that has the lock of all migrations. A build that sees a running statement waits
 * for the end of its transaction, and that one would wait for the build
 */
async function sendWatched(sql: string, builder: Session, watcher: Database, { tableSeconds }: Limits): Promise<void> {
  const mark = `/* fastify-seata migrate ${randomUUID()} */`
  const sending = send(builder, `${mark} ${sql}`)
  const ended = sending.then(
    () => true,
    () => true
  )
  const cancel = `SELECT pg_cancel_backend(pid) FROM pg_stat_activity JOIN pg_locks USING (pid)
    WHERE query LIKE '${mark}%' AND waitstart < clock_timestamp() - INTERVAL '${tableSeconds} s'`
  let isCancelled = false
  while (!(await Promise.race([ended, sleep(POLL_MS)]))) isCancelled ||= (await watcher.query(cancel)).length > 0
  await sending.catch((cause) => {
    if (!isCancelled) throw cause
    const text = `${sql} has waited ${tableSeconds} s for a lock or an older transaction: run migrate again when that has ended`
    throw Object.assign(new Error(text, { cause }), { code: '55P03' })
  })
}
