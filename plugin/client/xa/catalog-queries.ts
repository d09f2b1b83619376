// The queries whose rows are the definitions of catalog.ts. They leave out the triggers of AT, which are idle in XA.
// No statement assigns a generated column, so its cascades follow every change of its table.
import type { Dialect } from '../databases/database.ts'

/** Lower OIDs belong to PostgreSQL's own objects. */
const FIRST_OID = 16384

// Functions such as pg_get_viewdef would wait for the locks of migrations, so the names come from the stored trees.
const POSTGRES = `WITH trees (occasion, name, tree) AS (
    SELECT occasion, relname, tree::text FROM pg_class c JOIN (
      SELECT CASE ev_type WHEN '1' THEN 'alias' ELSE 'insert' END, ev_class, ev_action FROM pg_rewrite
      UNION ALL SELECT 'use', polrelid, polqual FROM pg_policy
      UNION ALL SELECT 'insert', polrelid, polwithcheck FROM pg_policy
      UNION ALL SELECT 'insert', adrelid, adbin FROM pg_attrdef
      UNION ALL SELECT 'insert', conrelid, conbin FROM pg_constraint
    ) AS parts (occasion, id, tree) ON c.oid = id WHERE c.oid >= ${FIRST_OID} AND relkind <> 'm' AND tree IS NOT NULL
  ), used AS (
    SELECT DISTINCT occasion, name, found[1] AS kind, found[2]::oid AS id
    FROM trees, regexp_matches(tree, ':(relid|funcid|opfuncid) ([0-9]+)', 'g') AS found
  )
  SELECT 'exists', relname::text, '' FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm', 'f')
  UNION SELECT 'key', relname, attname::text FROM pg_constraint JOIN pg_class c ON c.oid = conrelid
    JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey) WHERE contype = 'p' AND c.oid >= ${FIRST_OID}
  UNION SELECT occasion, name, format('TABLE %I', relname) FROM used JOIN pg_class c ON c.oid = id AND kind = 'relid'
  UNION SELECT occasion, name, format('%I()', proname) FROM used JOIN pg_proc p ON p.oid = id AND kind <> 'relid'
  UNION SELECT 'insert', relname, NULL FROM pg_rewrite JOIN pg_class c ON c.oid = ev_class WHERE ev_type <> '1'
  UNION SELECT 'call', proname, CASE WHEN lanname IN ('c', 'internal') OR provolatile = 'i' AND prosrc = '' THEN ''
      WHEN lanname IN ('sql', 'plpgsql') THEN coalesce(pg_get_function_sqlbody(p.oid), prosrc) END
    FROM pg_proc p JOIN pg_language l ON l.oid = prolang
    WHERE p.oid >= ${FIRST_OID} AND pronamespace::regnamespace::text <> 'seata'
  UNION SELECT CASE WHEN tgtype & 4 > 0 THEN 'insert' ELSE 'change' END, relname, format('%I()', proname)
    FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid JOIN pg_proc p ON p.oid = tgfoid WHERE NOT tgisinternal
  UNION SELECT 'alias', p.relname, format('TABLE %I', c.relname)
    FROM pg_inherits JOIN pg_class p ON p.oid = inhparent JOIN pg_class c ON c.oid = inhrelid WHERE p.relkind <> 'I'
  UNION SELECT 'delete', p.relname, format('DELETE FROM %I', c.relname)
    FROM pg_constraint JOIN pg_class p ON p.oid = confrelid JOIN pg_class c ON c.oid = conrelid
    WHERE confdeltype IN ('c', 'n', 'd')
  UNION SELECT 'change', p.relname || CASE pa.attgenerated WHEN '' THEN '.' || pa.attname ELSE '' END,
      format('UPDATE %I SET %I = NULL', c.relname, ca.attname)
    FROM pg_constraint JOIN pg_class p ON p.oid = confrelid JOIN pg_class c ON c.oid = conrelid
    JOIN pg_attribute pa ON pa.attrelid = confrelid AND pa.attnum = ANY (confkey)
    JOIN pg_attribute ca ON ca.attrelid = conrelid AND ca.attnum = ANY (conkey) WHERE confupdtype IN ('c', 'n', 'd')`

const text = (column: string): string => `CONVERT(${column} USING utf8mb4) COLLATE utf8mb4_bin`
const fromMysql = (occasion: string, name: string, sql: string, table: string, schema: string, filter = 'TRUE') =>
  `SELECT ${[occasion, name, sql].map(text)} FROM information_schema.${table}
   WHERE ${schema} NOT IN ('sys', 'mysql', 'information_schema', 'performance_schema') AND ${filter}`

const REFERENCED = "CONCAT(referenced_table_name, '.', referenced_column_name)"
const GENERATED = `SELECT ${text("LOWER(CONCAT(g.table_name, '.', g.column_name))")}
  FROM information_schema.columns g WHERE g.generation_expression <> '' OR g.extra LIKE '%on update%'`

const MYSQL = [
  fromMysql("'exists'", 'table_name', "''", 'tables', 'table_schema'),
  fromMysql("'key'", 'table_name', 'column_name', 'key_column_usage', 'table_schema', "constraint_name = 'PRIMARY'"),
  fromMysql("'alias'", 'table_name', "NULLIF(view_definition, '')", 'views', 'table_schema'),
  fromMysql("'call'", 'routine_name', 'routine_definition', 'routines', 'routine_schema'),
  fromMysql(
    "IF(event_manipulation = 'INSERT', 'insert', 'change')",
    'event_object_table',
    'action_statement',
    'triggers',
    'trigger_schema',
    "LEFT(trigger_name, 6) <> 'seata_'"
  ),
  fromMysql(
    "'delete'",
    'referenced_table_name',
    "CONCAT('DELETE FROM `', table_name, '`')",
    'referential_constraints',
    'constraint_schema',
    "delete_rule IN ('CASCADE', 'SET NULL')"
  ),
  fromMysql(
    "'change'",
    `IF(${text(`LOWER(${REFERENCED})`)} IN (${GENERATED}), referenced_table_name, ${REFERENCED})`,
    "CONCAT('UPDATE `', table_name, '` SET `', column_name, '` = NULL')",
    'key_column_usage JOIN information_schema.referential_constraints USING (constraint_schema, constraint_name, table_name, referenced_table_name)',
    'constraint_schema',
    "update_rule IN ('CASCADE', 'SET NULL')"
  )
].join(' UNION ')

export const CATALOG_QUERIES: Readonly<Record<Dialect, readonly string[]>> = {
  postgres: ['SET LOCAL jit = off', 'SET LOCAL lock_timeout = 1000', POSTGRES],
  mysql: [MYSQL]
}
