// ON DELETE CASCADE and SET NULL fire no triggers. So in a global transaction, a trigger of ours changes the children
// before the server would. The parent is locked by then, so nobody can add another child.

import { quoted, textLiteral } from '../../databases/mysql-driver.ts'
import type { Catalog, ForeignKey, MysqlTable } from './catalog.ts'
import { digestOf, REFUSED, WHILE_CASCADING } from './objects.ts'

/** The longest text of SIGNAL. */
const MAX_MESSAGE = 128

export function cascadesOf({ keysTo }: Catalog, table: MysqlTable): ForeignKey[] {
  const keys = (keysTo.get(table.name) ?? []).filter(({ onDelete }) => onDelete)
  return keys.sort((a, b) => (a.name + a.child.table < b.name + b.child.table ? -1 : 1))
}

/**
 * The child table whose rows our trigger may change. Undefined if a delete with children is refused instead, for
 * example because a trigger cannot write its own table, or would fire the application's triggers.
 */
function childOf({ tables }: Catalog, { child, parent, onDelete }: ForeignKey): MysqlTable | undefined {
  const table = tables.get(child.table)
  return table && !table.defect && !table.hasUserTriggers && child.table !== parent.table && onDelete !== 'SET DEFAULT'
    ? table
    : undefined
}

/**
 * The SQL condition that no trigger of the application runs between ours and the delete. Such a trigger would find the
 * children gone. New triggers run last.
 */
export function cascadesLast({ lockName }: MysqlTable): string {
  return `(SELECT INSTR(action_statement, ${textLiteral(WHILE_CASCADING)}) > 0 FROM information_schema.triggers
    WHERE event_object_schema = DATABASE() AND event_object_table = ${textLiteral(lockName)}
    AND action_timing = 'BEFORE' AND event_manipulation = 'DELETE' ORDER BY action_order DESC LIMIT 1)`
}

/**
 * The trigger checks the order of triggers itself, because the procedure of 0.3.0 that reads the catalog does not
 * report it.
 */
function orderCheckOf(table: MysqlTable): string {
  const message = 'a newer trigger would not see the children of the deleted row: apply the SQL from at-sql again'
  return `  IF ${cascadesLast(table)} IS NOT TRUE THEN\n    ${refusal(message)};\n  END IF;\n`
}

function refusal(message: string): string {
  return `SIGNAL SQLSTATE '${REFUSED}' SET MESSAGE_TEXT = ${textLiteral(message.slice(0, MAX_MESSAGE))}`
}

/**
 * The trigger that carries out the table's ON DELETE actions, if it has any. Its name changes with its text. To 0.3.0,
 * it looks like an outdated trigger that records changes.
 */
export function cascadeTriggerOf(catalog: Catalog, table: MysqlTable): { name: string; sql: string } | undefined {
  const steps = cascadesOf(catalog, table).map((key) => {
    const { child, parent } = key
    const where = child.columns.map((name, i) => `${quoted(name)} = OLD.${quoted(parent.columns[i]!)}`).join(' AND ')
    return `  IF EXISTS (SELECT 1 FROM ${child.table} WHERE ${where} LOCK IN SHARE MODE) THEN\n    ${actionOf(catalog, key, where)};\n  END IF;\n`
  })
  if (steps.length === 0) return undefined
  if (table.hasUserTriggers) steps.unshift(orderCheckOf(table))
  const rest = `BEFORE DELETE ON ${table.name} FOR EACH ROW\nIF ${WHILE_CASCADING} THEN\n${steps.join('')}END IF`
  const name = `seata_${table.index === 'PRIMARY' ? '' : 'u'}${digestOf(rest)}_delete`
  return { name, sql: `CREATE TRIGGER IF NOT EXISTS ${name} ${rest}` }
}

function actionOf(catalog: Catalog, key: ForeignKey, where: string): string {
  const table = childOf(catalog, key)
  if (!table) {
    const message = `ON DELETE ${key.onDelete} would change ${key.child.table} without firing triggers: change those rows first`
    return refusal(message)
  }
  if (key.onDelete === 'CASCADE') return `DELETE FROM ${table.name} WHERE ${where}`
  // As in the server's own cascade, ON UPDATE CURRENT_TIMESTAMP does not apply.
  const kept = table.columns.flatMap(({ name, isUpdatedAutomatically }) =>
    isUpdatedAutomatically ? `${quoted(name)} = ${quoted(name)}` : []
  )
  return `UPDATE ${table.name} SET ${[...key.child.columns.map((name) => `${quoted(name)} = NULL`), ...kept].join(', ')} WHERE ${where}`
}

/** Why deletes from this table cannot be undone, whether or not the rows have children. */
export function problemOfDeletes(catalog: Catalog, table: MysqlTable): string | null {
  if (String(table.cascadeTriggers) !== (cascadeTriggerOf(catalog, table)?.name ?? ''))
    return 'the trigger for its ON DELETE actions is missing or outdated: apply the SQL from at-sql again'
  const child = cascadesOf(catalog, table)
    .map((key) => childOf(catalog, key))
    .find((child) => child?.problem)
  return child ? `its deletes cascade to ${child.name}, and ${child.problem}` : null
}
