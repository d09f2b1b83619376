// The SQL that prepares a MySQL or MariaDB database for automatic rollback, and the SQL that removes that again.
import { invalidOption } from '../../common/errors.ts'
import { cannotUndo } from '../common/engine.ts'
import { type Catalog, catalogOf } from './catalog.ts'
import { type Pool, query, quoted } from './driver.ts'
import { CATALOG_QUERIES, dropTrigger, OBJECTS, REMOVAL, triggerNamesOf, triggersOn } from './objects.ts'

/**
 * Current triggers are never dropped, so applying this again leaves no gap. While a table has outdated or missing ones, its writes are refused.
 * @param names default: all tables that can be undone
 */
export async function mysqlMigration(pool: Pool, names?: readonly string[]): Promise<string[]> {
  const { tables } = await readCatalog(pool)
  const named = names?.map((name) => {
    const table = tables.get(quoted(name))
    if (!table) throw invalidOption(name, 'a table in the database of the pool')
    if (table.defect) throw cannotUndo(table.name, table.defect)
    return table
  })
  const chosen = named ?? [...tables.values()].filter(({ defect }) => !defect)
  const wanted = new Set(chosen.flatMap(({ signature }) => triggerNamesOf(signature)))
  // A table that was renamed has taken its triggers along, and a new one may need their names.
  const outdated = [...tables.values()].flatMap((table) => {
    const old = table.triggers.filter((name) => !triggerNamesOf(table.signature).includes(name))
    return !named || chosen.includes(table) ? old : old.filter((name) => wanted.has(name))
  })
  const triggers = chosen.flatMap(triggersOn)
  return [...OBJECTS, ...outdated.map(dropTrigger), ...triggers]
}

export async function mysqlRemoval(pool: Pool): Promise<string[]> {
  const { tables } = await readCatalog(pool)
  return [...[...tables.values()].flatMap(({ triggers }) => triggers.map(dropTrigger)), ...REMOVAL]
}

async function readCatalog(pool: Pool): Promise<Catalog> {
  const results = []
  for (const sql of CATALOG_QUERIES) results.push(await query(pool, sql))
  if (results[0]![0]![0] === null) throw invalidOption('the pool', 'connected to a database')
  const catalog = catalogOf(results)
  return { ...catalog, tables: new Map([...catalog.tables].sort(([a], [b]) => (a < b ? -1 : 1))) }
}
