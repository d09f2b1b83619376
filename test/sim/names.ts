// The names of applications, resources, tables and primary keys in a run. Clients join them with separators, which the names may also contain.

export interface Row {
  readonly resourceId: string
  readonly table: string
  readonly pk: string
}

export interface Names {
  application(name: string): string
  readonly resources: readonly string[]
  /** Each key belongs to one of them. */
  readonly tables: readonly string[]
  readonly keys: readonly string[]
}

export const PLAIN: Names = {
  application: (name) => `app-${name}`,
  resources: ['db1', 'db2'],
  tables: ['t', 'u', 'v'],
  keys: ['0', '1', '2', '3', '4', '5', '6']
}

/** Realistic difficult names: a JDBC URL with several hosts, times, and keys that users typed in. */
export const ODD: Names = {
  application: (name) => `shop:eu-${name}#1^x`,
  resources: ['jdbc:mysql://10.0.0.1:3306,10.0.0.2:3306/a;b^c|d#e', 'jdbc:mysql://10.0.0.1:3306,10.0.0.3:3306/a'],
  tables: ['shop.car^1#_', 'shop.car', 'Order_2'],
  keys: ['A;1', 'A;2', 'a_b', '2026-01-02 12:30:00', 'x^y#z|', 'é/7', '"8"']
}

/** The prefix in the names of sagas. */
export const SAGA = '$Saga_'

/** A unique name for the row. */
export function nameOf({ resourceId, table, pk }: Row): string {
  return JSON.stringify([resourceId, table, pk])
}

/** The reverse of nameOf. */
export function rowOf(name: string): Row {
  const [resourceId, table, pk] = JSON.parse(name)
  return { resourceId, table, pk }
}

/** The lock key as Java clients write it. */
export function lockKeyOf(rows: readonly Row[]): string {
  const tables = [...Map.groupBy(rows, ({ table }) => table)]
  return tables.map(([table, own]) => `${table}:${own.map(({ pk }) => pk)}`).join(';')
}
