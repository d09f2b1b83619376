// A catalog without a database, for the tables of cases.
import type { Dialect } from '../../../../plugin/client/databases/database.ts'
import type { Effects } from '../../../../plugin/client/databases/sql/effects.ts'
import { readSql } from '../../../../plugin/client/databases/sql/sql.ts'
import { Catalog, type Definition } from '../../../../plugin/client/xa/catalog.ts'

const DEFINITIONS: Definition[] = [
  ...['stock', 'orders', 'tree', 'pair'].map((table): Definition => ['key', table, 'id']),
  ['key', 'pair', 'other'],
  ['alias', 'shelf', 'TABLE stock'],
  ['delete', 'orders', 'DELETE FROM lines'],
  ['change', 'tree', 'UPDATE tree SET size = size + 1'],
  ['insert', 'ticket', 'raise()'],
  ['call', 'raise', 'UPDATE counter SET n = n + 1'],
  ['insert', 'logged', 'EXECUTE text'],
  ['use', 'private', 'current_setting()'],
  ['call', 'secret', null]
]
const catalogOf = (dialect: Dialect) => new Catalog(dialect, async () => DEFINITIONS)
const CATALOGS = { postgres: catalogOf('postgres'), mysql: catalogOf('mysql') }

export function effectsOf(sql: string, values: unknown[] = [], dialect: Dialect = 'postgres'): Promise<Effects> {
  return CATALOGS[dialect].effectsOf(readSql(sql, dialect), values)
}

export const look = (id: number | string) => `SELECT * FROM stock WHERE id = ${id}`
export const take = (id: number | string) => `UPDATE stock SET free = free - 1 WHERE id = ${id}`
