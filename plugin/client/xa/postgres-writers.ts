// How the processes of a service find each other's writes in one transaction on PostgreSQL. A branch takes advisory
// locks, which it keeps when it is prepared. These are expressions, so they need no statements of their own.
import { hash } from 'node:crypto'
import { FENCE_TABLE } from '../branches/fence/table.ts'
import type { Call } from './engine.ts'

/** No setting has this name. */
const SECOND_WRITER = 'seata_second_writer'

/** The keys of a call's locks. Each is a pair of numbers, which are positive, as pg_locks shows them. */
type LockKeys = Readonly<Record<'open' | 'onlyWriter' | 'member', string>>

export function lockKeysOf({ service, xid }: Call): LockKeys {
  const digest = hash('sha256', service + xid, 'buffer')
  const pair = (of: Buffer, at: number) => `${of.readUInt32BE(at) >>> 1}, ${of.readUInt32BE(at + 4) >>> 1}`
  return { open: pair(digest, 0), onlyWriter: pair(digest, 8), member: pair(hash('sha256', xid, 'buffer'), 0) }
}

/** From its begin on, a branch shares one lock with those of its service, and one with all of its transaction. */
export function markSql({ open, member }: LockKeys): string {
  return `pg_advisory_xact_lock_shared(${open}), pg_advisory_xact_lock_shared(${member})`
}

/**
 * Whether the session `pid` waits for a row that a branch of the call's transaction holds. Only the first waiter of a
 * row waits for its holder. The others wait for the first one's lock on the tuple.
 */
export function waitsForOwnSql({ member }: LockKeys, pid: string): string {
  return `WITH locks AS MATERIALIZED (SELECT * FROM pg_locks), waiters AS (
    SELECT ${pid} AS pid UNION SELECT ahead.pid FROM locks own JOIN locks ahead USING (locktype, database, relation, page, tuple)
    WHERE locktype = 'tuple' AND own.pid = ${pid} AND NOT own.granted AND ahead.granted
  ) SELECT EXISTS (
    SELECT FROM waiters JOIN locks wanted USING (pid) JOIN locks held USING (transactionid)
      JOIN locks mark ON mark.virtualtransaction = held.virtualtransaction
    WHERE NOT wanted.granted AND held.granted AND held.pid IS DISTINCT FROM ${pid}
      AND mark.locktype = 'advisory' AND (mark.classid, mark.objid) = (${member})
  )`
}

/**
 * Whether another branch with the mark has written, as its locks on tables show. Reading pg_locks is slow on a busy
 * server, so an attempt to take the lock first shows whether there is any such branch.
 */
export function hasWriterSql({ open }: LockKeys): string {
  return `CASE WHEN pg_try_advisory_lock(${open}) THEN NOT pg_advisory_unlock(${open}) ELSE EXISTS (
    SELECT FROM pg_locks LEFT JOIN pg_class ON oid = relation WHERE granted AND pid IS DISTINCT FROM pg_backend_pid()
    GROUP BY virtualtransaction
    HAVING bool_or((classid, objid) = (${open}) AND locktype = 'advisory' AND mode = 'ShareLock')
      AND bool_or(relkind IN ('r', 'p') AND relname <> '${FENCE_TABLE}' AND mode NOT IN ('AccessShareLock', 'RowShareLock'))
  ) END`
}

/**
 * The name of a setting for `set_config`, or an invalid one if another branch has claimed to be the only writer. Plain
 * SQL has no other way to fail on a condition, and the failure must come before the PREPARE of the same round trip.
 */
export function asOnlyWriter({ onlyWriter }: LockKeys, setting: string): string {
  return `CASE WHEN pg_try_advisory_xact_lock(${onlyWriter}) THEN '${setting}' ELSE '${SECOND_WRITER}' END`
}

export function isSecondWriter({ message }: Error): boolean {
  return message.includes(SECOND_WRITER)
}
