// The SQL that prepares a MySQL or MariaDB database for automatic rollback, and the SQL that removes that again.

import { invalidOption } from '../../common/errors.ts'
import { type Pool, query, quoted } from '../../databases/mysql-driver.ts'
import { OWN_TABLES } from '../../databases/own-tables.ts'
import { cannotUndo, type MigrationOptions } from '../common/engine.ts'
import { adaptTrigger } from './adapt-triggers.ts'
import { cascadesLast, cascadeTriggerOf } from './cascades.ts'
import { type Catalog, catalogOf, type MysqlTable } from './catalog.ts'
import {
  CATALOG_QUERIES,
  dropTrigger,
  OBJECTS,
  OWN_TRIGGER,
  REMOVAL,
  triggerNamesOf,
  triggersOn,
  UNDOING,
  UNIQUE_INDEXES
} from './objects.ts'

/**
 * Current triggers of this version are never dropped, so applying the migration again leaves no gap. While a table has
 * outdated or missing triggers, its writes are refused.
 * @param names default: all tables that can be undone
 */
export async function mysqlMigration(
  pool: Pool,
  names: readonly string[] | undefined,
  options: MigrationOptions
): Promise<string[]> {
  const { catalog, adapted } = await readCatalog(
    pool,
    (table) => Boolean(options.adaptTriggers) && (names?.includes(table) ?? true)
  )
  const { tables } = catalog
  const named = names?.map((name) => {
    const table = tables.get(quoted(name))
    if (!table) throw invalidOption(name, 'a table in the database of the pool')
    if (table.defect) throw cannotUndo(table.name, table.defect)
    return table
  })
  const chosen = named ?? [...tables.values()].filter(({ defect }) => !defect)
  const wanted = new Set(chosen.flatMap((table) => [...wantedOn(catalog, table).keys()]))
  // A table that was renamed has taken its triggers along, and a new one may need their names.
  const outdated = [...tables.values()].flatMap((table) => {
    // Version 0.4 put triggers on the coordinator's table.
    const current = OWN_TABLES.includes(table.lockName)
      ? []
      : [...triggerNamesOf(table), cascadeTriggerOf(catalog, table)?.name]
    const old = presentOn(table).filter((name) => !current.includes(name))
    return !named || chosen.includes(table) ? old : old.filter((name) => wanted.has(name))
  })
  const dropped = [...new Set([...outdated, ...(await overtakenCascades(pool, chosen))])]
  const triggers = chosen.flatMap((table) =>
    [...wantedOn(catalog, table)].flatMap(([name, sql]) => {
      // The first CREATE changes nothing, but fails before the DROP if the account could not create the trigger again.
      if (catalog.unsafeTriggers.has(name) && !dropped.includes(name)) return [sql, dropTrigger(name), sql]
      return options.changedOnly && presentOn(table).includes(name) && !dropped.includes(name) ? [] : sql
    })
  )
  const statements = [...(options.changedOnly ? [] : OBJECTS), ...dropped.map(dropTrigger), ...triggers]
  for (const [table, name] of adapted)
    if (chosen.some(({ lockName }) => lockName === table)) statements.push(...(await adaptTrigger(pool, name!)))
  return statements
}

export async function mysqlRemoval(pool: Pool): Promise<string[]> {
  const { catalog } = await readCatalog(pool, () => false)
  return [...[...catalog.tables.values()].flatMap(presentOn).map(dropTrigger), ...REMOVAL]
}

/** Our triggers that must be created again, to run after those of the application. */
async function overtakenCascades(pool: Pool, tables: readonly MysqlTable[]): Promise<string[]> {
  const names: string[] = []
  for (const table of tables.filter((one) => one.hasUserTriggers && one.cascadeTriggers.length > 0)) {
    const [[isLast] = []] = await query(pool, `SELECT ${cascadesLast(table)}`)
    if (isLast !== '1') names.push(...table.cascadeTriggers)
  }
  return names
}

const presentOn = ({ triggers, cascadeTriggers }: MysqlTable) => [...triggers, ...cascadeTriggers]

/** The SQL of our triggers, by their names. */
function wantedOn(catalog: Catalog, table: MysqlTable): Map<string, string> {
  const wanted = new Map(triggersOn(table).map((sql, i) => [triggerNamesOf(table)[i]!, sql]))
  const cascade = cascadeTriggerOf(catalog, table)
  return cascade ? wanted.set(cascade.name, cascade.sql) : wanted
}

/** The catalog as it will be when the triggers in `adapted` no longer fire in a rollback. */
async function readCatalog(pool: Pool, adapts: (table: string) => boolean) {
  const results = []
  for (const sql of CATALOG_QUERIES) results.push(await query(pool, sql))
  if (results[0]![0]![0] === null) throw invalidOption('the pool', 'connected to a database')
  const triggers = results[CATALOG_QUERIES.findIndex((sql) => sql.includes('information_schema.triggers'))]!
  const adapted = triggers.filter(
    ([table, name, text]) => adapts(table!) && !OWN_TRIGGER.test(name!) && !text?.includes(UNDOING)
  )
  for (const trigger of adapted) trigger[2] = UNDOING
  const catalog = catalogOf(results, await query(pool, UNIQUE_INDEXES))
  return { catalog: { ...catalog, tables: new Map([...catalog.tables].sort(([a], [b]) => (a < b ? -1 : 1))) }, adapted }
}
