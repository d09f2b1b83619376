// Finds what our triggers do not record: writes to tables that lack them, and cascades. Each check throws SEATA_CANNOT_UNDO.
import type { Change } from '../common/changes.ts'
import { cannotUndo } from '../common/engine.ts'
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
export function firstTable({ database, tables }: Catalog, names: ReadonlySet<string>): string | undefined {
  const isNamed = (name: string) => names.has(name.toLowerCase()) || names.has(pathOf(database, name))
  return [...tables.values()].find(({ lockName }) => isNamed(lockName))?.name
}

export function checkChanges({ tables, foreignKeys }: Catalog, changes: readonly Change[]): void {
  for (const [name, own] of Map.groupBy(changes, ({ table }) => table)) {
    const table = tables.get(name)!
    const keys = foreignKeys.filter(({ parent, onUpdate, onDelete }) => parent.table === name && (onUpdate || onDelete))
    for (const { before, after } of own) {
      if (!before) continue
      const isLost = ({ name }: { name: string }) => before[name] !== after?.[name]
      for (const key of keys) {
        const action = after ? key.onUpdate : key.onDelete
        if (!action || !columnsNamed(table, key.parent.columns).some(isLost)) continue
        const cause = `ON ${after ? 'UPDATE' : 'DELETE'} ${action} of the foreign key ${key.name}`
        throw cannotUndo(name, `${cause} changes rows of ${key.child.table} without firing triggers`)
      }
      const inexact = table.columns.find((column) => isLost(column) && !isRestorable(column, before))
      if (inexact) throw cannotUndo(name, `its column ${inexact.name} held a decimal, date or blob inside JSON`)
    }
  }
}
