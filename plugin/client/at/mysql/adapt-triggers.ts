// The SQL that keeps the application's own triggers from firing in a rollback.

import { type Pool, query, quoted } from '../../databases/mysql-driver.ts'
import { cannotUndo } from '../common/engine.ts'
import { asText, digestOf, UNDOING } from './objects.ts'

/** Matches a trigger's definition up to its body. Quoted names are skipped, because they may contain any keyword. */
const HEAD = /^(?:`[^`]*`|"[^"]*"|[^`"])*?\bFOR\s+EACH\s+ROW\b\s*(?:(?:FOLLOWS|PRECEDES)\s+(?:`[^`]*`|\S+)\s*)?/i

/**
 * A trigger cannot be replaced in one step, so the table is locked meanwhile. A copy is created first: it keeps the
 * trigger's place in the order, and shows that the account may create it before the original is dropped.
 */
export async function adaptTrigger(pool: Pool, name: string): Promise<string[]> {
  const triggers = await query(
    pool,
    `SELECT trigger_name, event_object_table, action_timing, event_manipulation, definer FROM information_schema.triggers WHERE trigger_schema = DATABASE()`
  )
  const [, table, timing, event, definer] = triggers.find(([other]) => other === name) as [
    string,
    string,
    string,
    string,
    string
  ]
  // Only SHOW CREATE TRIGGER keeps the escapes in the body.
  const [[, mode, original]] = (await query(pool, `SHOW CREATE TRIGGER ${quoted(name)}`)) as [[string, string, string]]
  if (!HEAD.test(original)) throw cannotUndo(quoted(table), `the definition of its trigger ${name} cannot be read`)
  const body = original.replace(HEAD, '').replace(/;\s*$/, '')
  const account = definer
    .split(/@(?=[^@]*$)/)
    .filter(Boolean)
    .map(quoted)
    .join('@')
  const replace = (old: string, next: string) => [
    `CREATE DEFINER = ${account} TRIGGER ${quoted(next)} ${timing} ${event} ON ${quoted(table)} FOR EACH ROW FOLLOWS ${quoted(old)}\nIF ${asText(UNDOING)} IS NULL THEN\n${body}\n; END IF`,
    `DROP TRIGGER ${quoted(old)}`
  ]
  const copy = `seata_copy_${digestOf(name)}`
  return [
    `SET @seata_mode = @@sql_mode, sql_mode = '${mode}'`,
    `LOCK TABLES ${quoted(table)} WRITE`,
    ...replace(name, copy),
    ...replace(copy, name),
    'UNLOCK TABLES',
    'SET sql_mode = @seata_mode'
  ]
}
