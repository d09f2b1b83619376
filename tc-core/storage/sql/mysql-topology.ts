// What MySQL and MariaDB tell about their place among other servers, also to a user without global privileges.
//
// Without REPLICATION CLIENT or SLAVE MONITOR, we cannot see replication whose SQL thread is paused. On MySQL, we then
// also miss replication with several channels, or from a log whose name is not in LOG_NAMES. A repair then relies on
// the quiet time of node/store-repair/arrivals.ts.
import type { QueryError } from 'mysql2/promise'
import type { Replication } from '../common/port.ts'

type Query = (sql: string) => Promise<Record<string, string | null>[]>

/**
 * MASTER_POS_WAIT needs no privilege, and gives a number only while a log of that name is being applied. The name of
 * the source's log is hidden, but is mostly that of the server's own log, or a default.
 */
const LOG_NAMES = ["SUBSTRING_INDEX(@@global.log_bin_basename, '/', -1)", "'binlog'", "'mysql-bin'"]
const APPLIED = `SELECT COALESCE(${LOG_NAMES.map((name) => `MASTER_POS_WAIT(CONCAT(${name}, '.000000'), 4, 1)`)}) AS events`

export function replicationOf(query: Query): Promise<Replication> {
  const ifAllowed = (sql: string) =>
    query(sql).catch((error: QueryError) => (error.fatal ? Promise.reject(error) : null))
  return onPrimary(query, async () => {
    // Only MariaDB has this counter.
    const [appliers] = await query("SHOW GLOBAL STATUS LIKE 'Slaves_running'")
    if (Number(appliers?.Value) > 0) return 'running'
    // MariaDB lists its named connections only on request.
    const all = appliers ? 'SHOW ALL SLAVES STATUS' : 'SHOW REPLICA STATUS'
    const channels = (await ifAllowed(all)) ?? (await ifAllowed('SHOW SLAVE STATUS'))
    const threads = channels?.flatMap(Object.entries).filter(([column]) => /_(IO|SQL)_Running$/.test(column))
    if (threads?.some(([, state]) => state !== 'No')) return 'running'
    if (threads || appliers) return 'none'
    return (await ifAllowed(APPLIED))?.some(({ events }) => events !== null) ? 'running' : 'unknown'
  })
}

export const GALERA = ['wsrep_on', 'wsrep_provider']

/** Takes the global variables. Percona XtraDB Cluster has `wsrep_on` only in sessions. */
export function runsGalera(values: Readonly<Record<string, string>>): boolean {
  return values.wsrep_on !== 'OFF' && (values.wsrep_provider || 'none') !== 'none'
}

const GROUP = ['group_replication_group_name', 'group_replication_single_primary_mode']
const IDENTITY = ['server_id', 'server_uuid', 'hostname', 'port', ...GALERA, ...GROUP].map((name) => `'${name}'`)

export function identityOf(query: Query): Promise<string> {
  return onPrimary(query, async () => {
    const rows = await query(`SHOW GLOBAL VARIABLES WHERE Variable_name IN (${IDENTITY})`)
    const values = Object.fromEntries(rows.map((row) => [row.Variable_name, row.Value]))
    const [galera] = runsGalera(values) ? await query("SHOW GLOBAL STATUS LIKE 'wsrep_cluster_state_uuid'") : []
    const group = values.group_replication_single_primary_mode === 'OFF' && values.group_replication_group_name
    return galera?.Value || group || `${values.server_id} ${values.server_uuid ?? `${values.hostname}:${values.port}`}`
  })
}

/**
 * Asks within a transaction, because outside of one a proxy may send the question to a replica. Some do so even
 * within one, until it locks. After a failure, the caller drops the connection.
 */
export async function onPrimary<T>(query: Query, ask: () => Promise<T>): Promise<T> {
  await query('START TRANSACTION')
  await query('SELECT 1 FOR UPDATE')
  const answer = await ask()
  await query('COMMIT')
  return answer
}
