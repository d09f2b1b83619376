// Writes the PostgreSQL statement that does the work of many with the same text. It reads their values from the table
// `given`, which has a column for each parameter, and a row for each statement with its number `n`.
import type { Values } from './queries.ts'

/**
 * How long a shared statement waits for a lock before each of its statements runs alone. It must allow a short wait,
 * because the database also takes a brief lock when a table grows.
 */
const LOCK_TIMEOUT = '10ms'

/** The forms that can be shared. Each is one line. */
const INSERT = /^INSERT (?<into>.*) VALUES \((?<row>.*)\)$/
const UPDATE = /^UPDATE (?<change>.*?) WHERE (?<key>\w+) = (?<value>\S+)(?<rest>.*?)(?: RETURNING (?<more>.*))?$/
/** Without an order or a lock. */
const SELECT = /^SELECT .*$/

/**
 * Each result row begins with the number of its statement. Throws for a text of another form.
 * @param texts commit together, and only the last one has results
 * @param sample the values of one statement, for their types
 */
export function sharedSql(texts: readonly string[], sample: Values): string {
  let count = 0
  const withColumns = texts.map((sql) => sql.replaceAll('?', () => `given.v${count++}`))
  const parts = withColumns.map((sql, i) => forAllRows(sql, i === texts.length - 1))
  const last = parts.pop()
  const arrays = sample.map((value) => (typeof value === 'number' ? '?::bigint[]' : '?::text[]'))
  const given = `SELECT * FROM unnest(${arrays}) WITH ORDINALITY AS t(${sample.map((_, i) => `v${i}`)}, n)
    WHERE (SELECT set_config('lock_timeout', '${LOCK_TIMEOUT}', true)) IS NOT NULL`
  return `WITH ${[`given AS (${given})`, ...parts.map((part) => `work AS (${part})`)]} ${last}`
}

function forAllRows(sql: string, hasResults: boolean): string {
  if (SELECT.test(sql)) return `SELECT given.n, found.* FROM given, LATERAL (${sql} OFFSET 0) AS found`

  const insert = INSERT.exec(sql)?.groups
  if (insert) return `INSERT ${insert.into} SELECT ${insert.row} FROM given`

  const update = UPDATE.exec(sql)?.groups
  if (!update) throw new Error(`this statement cannot be shared: ${sql}`)
  const { change, key, value, rest, more } = update
  const results = [hasResults && 'given.n', more].filter(Boolean).join(', ')
  // A plain join reads the whole table if its statistics are old, or if it is behind a view with a barrier.
  const rows = `${key} = ANY(ARRAY(SELECT ${value} FROM given)) AND ${key} = ${value}`
  return `UPDATE ${change} FROM given WHERE ${rows}${rest}${results && ` RETURNING ${results}`}`
}
