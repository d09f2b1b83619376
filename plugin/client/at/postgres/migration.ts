// The SQL that prepares a PostgreSQL database for automatic rollback, and the SQL that removes that again.

import { invalidOption } from '../../common/errors.ts'
import { OWN_TABLES } from '../../databases/own-tables.ts'
import type { PgPool } from '../../databases/postgres.ts'
import type { MigrationOptions } from '../common/engine.ts'
import { FIRES_IN_UNDO, keyOf, TRIGGER, UNDOING } from './describe.ts'
import { type PgClient, select } from './images.ts'
import { isWatched, OBJECTS, REMOVAL } from './objects.ts'

/** The tables of the application, without partitions, those of extensions, and Seata's own. */
export const TABLES = `SELECT c.oid, format('%I.%I', nspname, relname) AS name,
    ${keyOf('c.oid')} IS NOT NULL AS has_key,
    EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgname = '${TRIGGER}') AS has_trigger,
    nspname = ANY (current_schemas(false)) AS is_in_path,
    ${isWatched('c.oid')} AS is_watched,
    format('CALL seata.watch(%L)', format('%I.%I', nspname, relname)) AS migration
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relkind IN ('r', 'p') AND NOT relispartition AND relpersistence <> 't' AND relname NOT IN (${OWN_TABLES.map((name) => `'${name}'`)})
    AND nspname NOT IN ('seata', 'pg_catalog', 'information_schema')
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
  ORDER BY name`

/** The application's triggers that would fire in a rollback, on the tables in $1 and on their partitions. */
const OWN_TRIGGERS = `SELECT pg_get_triggerdef(oid), format('%I ON %s', tgname, tgrelid::regclass), quote_literal(format('%I.undo_log', current_schema()))
  FROM pg_trigger WHERE ${FIRES_IN_UNDO} AND tgparentid = 0 AND coalesce(pg_partition_root(tgrelid), tgrelid)::oid = ANY ($1::oid[]) ORDER BY 2`

/** @param names default: all tables in the search path that have a key */
export async function postgresMigration(
  pool: PgPool,
  names: readonly string[] | undefined,
  options: MigrationOptions
): Promise<string[]> {
  const client = pool as unknown as PgClient
  const tables = await select(client, TABLES)
  const chosen = names ? [] : tables.filter(([, , hasKey, , isInPath]) => hasKey === 't' && isInPath === 't')
  for (const name of names ?? []) {
    const [[oid] = []] = await select(client, 'SELECT coalesce(to_regclass(quote_ident($1)), to_regclass($1))::oid', [
      name
    ])
    const table = tables.find(([id, , hasKey]) => id === oid && hasKey === 't')
    if (!table)
      throw invalidOption(name, 'a table with a primary key or a unique index on NOT NULL columns, and no partition')
    chosen.push(table)
  }
  const own = options.adaptTriggers ? await select(client, OWN_TRIGGERS, [`{${chosen.map(([oid]) => oid)}}`]) : []
  const watched = chosen.filter(([, , , , , isCurrent]) => !options.changedOnly || isCurrent !== 't')
  return [
    ...(options.changedOnly ? [] : OBJECTS),
    ...watched.map((table) => table.at(-1)!),
    ...(own as string[][]).map(adapted)
  ]
}

export async function postgresRemoval(): Promise<string[]> {
  return [...REMOVAL]
}

/**
 * Returns the trigger with a condition that keeps it from firing in a rollback. Any session can turn on
 * `seata.undoing`, so the setting counts only for a user who may also rewrite the undo log, and has taken no other
 * role.
 */
function adapted([definition, name, undoLog]: string[]): string {
  const mayUndo = ["'seata.undo_log'", undoLog]
    .map((log) => `has_table_privilege(to_regclass(${log}), 'DELETE')`)
    .join(' OR ')
  const fires = `(current_setting('${UNDOING}', true) IS DISTINCT FROM 'on'\n    OR (current_user = session_user AND (${mayUndo})) IS NOT TRUE)`
  const bare = definition!.replace(/'[^']*'|"[^"]*"/g, (quoted) => '?'.repeat(quoted.length))
  const [, head, condition, action] = /^CREATE (.*? FOR EACH \w+) (?:WHEN (.*) )?(EXECUTE FUNCTION .*)$/ds
    .exec(bare)!
    .indices!.map((range) => range && definition!.slice(...range))
  const trigger = `${head}\n  WHEN ${condition ? `(${condition} AND ${fires})` : fires}\n  ${action}`
  if (!head!.startsWith('CONSTRAINT')) return `CREATE OR REPLACE ${trigger}`
  return `DO $seata$ BEGIN DROP TRIGGER ${name}; CREATE ${trigger}; END $seata$`
}
