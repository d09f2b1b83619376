// What a write outside global transactions has changed. Such a write is never undone, so it may go on where the
// triggers cannot record it. Its rows are then unknown, and its tables count as `unrecorded`.

import type { Rows } from '../../databases/mysql-driver.ts'
import { problemOfDeletes } from './cascades.ts'
import { type Catalog, type MysqlTable, pathOf } from './catalog.ts'
import type { Names } from './names.ts'

/** The tables with outdated or missing triggers that the statements have named, or of which they have left images. */
export function outdatedTables(catalog: Catalog, images: Rows, names: Names): MysqlTable[] {
  const imaged = new Set(images.map(([signature]) => catalog.signed.get(signature!)))
  return tablesWithBranches(catalog).filter(
    (table) => table.problem && (imaged.has(table) || isTarget(catalog, names, table))
  )
}

/** The tables that the statements may have written. A view, routine or trigger of the application may write any. */
export function reachableTables(catalog: Catalog, names: Names): MysqlTable[] {
  const { database, tables, foreignKeys, programs } = catalog
  const reached = new Set([...tables.values()].filter((table) => isTarget(catalog, names, table)))
  for (const table of reached)
    for (const { parent, child, onDelete, onUpdate } of foreignKeys)
      if (parent.table === table.name && (onDelete ?? onUpdate) && tables.has(child.table))
        reached.add(tables.get(child.table)!)
  const used = [...names.all].flatMap((name) => programs.get(name) ?? programs.get(pathOf(database, name)) ?? [])
  const runsPrograms = used.some(({ kind }) => kind !== 'trigger') || [...reached].some((one) => one.hasUserTriggers)
  return tablesWithBranches(catalog).filter((table) => runsPrograms || reached.has(table))
}

/** Whether a delete has met an outdated trigger for cascades, which may have deleted rows that must stay. */
export function hasWrongCascades(catalog: Catalog, images: Rows): boolean {
  const signatures = new Set(images.flatMap(([signature, , after]) => (after === null ? signature! : [])))
  return [...signatures].some((signature) => {
    const table = catalog.signed.get(signature)
    return table && problemOfDeletes(catalog, table)
  })
}

function tablesWithBranches({ tables }: Catalog): MysqlTable[] {
  return [...tables.values()].filter(({ defect, triggers }) => !defect || triggers.length > 0)
}

function isTarget({ database }: Catalog, { targets }: Names, { lockName }: MysqlTable): boolean {
  return targets.has(lockName.toLowerCase()) || targets.has(pathOf(database, lockName))
}
