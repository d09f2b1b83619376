// Finds the tables on which the user of the pool could make a change, but not its undo: for example an insert without
// the DELETE privilege.

import { errnoOf, type Queryable, query, quoted } from '../../databases/mysql-driver.ts'
import type { Catalog } from './catalog.ts'

const DENIED = [1142, 1143]
const FULL_GRANT = /^GRANT (?:ALL PRIVILEGES|SELECT, INSERT, UPDATE, DELETE\b.*?) ON (\S+)\.\* TO /

/**
 * Resolves with the reason for each such table, by its name in SQL. Roles and patterns make grants hard to read, so in
 * doubt the privileges are tried with EXPLAIN.
 */
export async function deniedTables(pool: Queryable, catalog: Catalog): Promise<Map<string, string>> {
  const scopes = (await query(pool, 'SHOW GRANTS')).map(([grant]) => FULL_GRANT.exec(grant!)?.[1])
  const denied = new Map<string, string>()
  if (scopes.includes('*') || scopes.includes(quoted(catalog.database))) return denied
  const keysFrom = Map.groupBy(catalog.foreignKeys, ({ child }) => child.table)
  for (const { name, key, problem } of catalog.tables.values()) {
    if (problem) continue
    const keys = [...(keysFrom.get(name) ?? []), ...(catalog.keysTo.get(name) ?? [])]
    const related = keys.flatMap(({ child, parent }) => [child.table, parent.table])
    const trials = [
      `REPLACE INTO ${name} () VALUES ()`,
      `UPDATE ${name} SET ${quoted(key[0]!)} = ${quoted(key[0]!)} WHERE FALSE`,
      ...Array.from(new Set(related), (table) => `SELECT * FROM ${table} WHERE FALSE`)
    ]
    for (const sql of trials) {
      await query(pool, `EXPLAIN ${sql}`).catch((error) => {
        if (DENIED.includes(errnoOf(error))) denied.set(name, `the rollback lacks a privilege: ${error.message}`)
      })
    }
  }
  return denied
}
