// Finds what our triggers do not record: writes to tables that lack them, and cascades. Each check throws
// SEATA_CANNOT_UNDO.
import type { Change } from '../common/changes.ts'
import { cannotUndo } from '../common/engine.ts'
import { problemOfDeletes } from './cascades.ts'
import { type Catalog, columnsNamed, type Program, pathOf } from './catalog.ts'
import type { Form, Names } from './names.ts'
import { isRestorable } from './values.ts'

const MISREPORTED_BY_MARIADB: readonly (readonly [Form, string])[] = [
  ['UPDATE IGNORE', 'for rows that it has skipped'],
  ['FOR PORTION OF', 'in an order that cannot be reversed']
]

/** Follows the names of statements through routines, views and triggers. */
export function checkNames(catalog: Catalog, statements: Names): void {
  const { database, refused, programs, isMariaDb } = catalog
  const followed = { read: new Set<Program>(), written: new Set<Program>() }

  function check({ all, targets, forms }: Names, schema: string, source: string): void {
    if (forms.has('EXECUTE')) throw cannotUndo(source, 'EXECUTE hides which tables it writes')
    for (const [form, how] of isMariaDb ? MISREPORTED_BY_MARIADB : [])
      if (forms.has(form)) throw cannotUndo(firstTable(catalog, targets) ?? source, `${form} fires triggers ${how}`)
    const parent =
      forms.has('DELETE IGNORE') &&
      [...catalog.tables.values()].find(
        ({ lockName, cascadeTriggers }) => cascadeTriggers.length > 0 && isNamed(catalog, targets, lockName)
      )
    if (parent) throw cannotUndo(parent.name, 'DELETE IGNORE could keep a row whose children are deleted')
    for (const name of all) {
      const isTarget = targets.has(name)
      // A name with a dot is that of an object in another database, or of a column.
      for (const path of [name, pathOf(schema, name)]) {
        const table = isTarget && refused.get(path)
        if (table) throw cannotUndo(table.name, table.problem!)
        for (const program of programs.get(path) ?? []) follow(program, isTarget)
      }
    }
  }

  function follow(program: Program, isTarget: boolean): void {
    const { kind, schema, name } = program
    const seen = followed[isTarget ? 'written' : 'read']
    if (seen.has(program) || (kind === 'trigger' && !isTarget)) return
    seen.add(program)
    const names = program.names()
    if (!names) throw cannotUndo(name, `whoever applied the SQL from at-sql may not read this ${kind}`)
    check(kind === 'view' && isTarget ? { ...names, targets: names.all } : names, schema, name)
  }

  check(statements, database, 'this statement')
}

/** For a message: the name in SQL of a table that is among these names. */
export function firstTable(catalog: Catalog, names: ReadonlySet<string>): string | undefined {
  return [...catalog.tables.values()].find(({ lockName }) => isNamed(catalog, names, lockName))?.name
}

function isNamed({ database }: Catalog, names: ReadonlySet<string>, name: string): boolean {
  return names.has(name.toLowerCase()) || names.has(pathOf(database, name))
}

export function checkChanges(catalog: Catalog, changes: readonly Change[]): void {
  for (const [name, own] of Map.groupBy(changes, ({ table }) => table)) {
    const table = catalog.tables.get(name)!
    const problem = own.some(({ after }) => !after) && problemOfDeletes(catalog, table)
    if (problem) throw cannotUndo(name, problem)
    const keys = (catalog.keysTo.get(name) ?? []).filter(({ onUpdate }) => onUpdate)
    for (const { before, after } of own) {
      if (!before) continue
      const isLost = ({ name }: { name: string }) => before[name] !== after?.[name]
      const key = after && keys.find(({ parent }) => columnsNamed(table, parent.columns).some(isLost))
      if (key)
        throw cannotUndo(
          name,
          `ON UPDATE ${key.onUpdate} of the foreign key ${key.name} changes rows of ${key.child.table} without firing triggers`
        )
      const inexact = table.columns.find((column) => isLost(column) && !isRestorable(column, before))
      if (inexact) throw cannotUndo(name, `its column ${inexact.name} held a decimal, date or blob inside JSON`)
    }
  }
}
