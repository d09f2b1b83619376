// The function that describes a table for the client. Its result is a `PgTable`.
import { NO_KEY } from '../common/engine.ts'

export const TRIGGER = 'seata_capture'
/** This setting is on during a rollback. Triggers of the application test it in their condition. */
export const UNDOING = 'seata.undoing'
/** The SQL condition that a row of `pg_trigger` is an application's trigger that would fire in a rollback. */
export const FIRES_IN_UNDO = `tgname <> '${TRIGGER}' AND tgenabled = 'O' AND (NOT tgisinternal OR tgconstraint = 0) AND tgtype & 28 <> 0
  AND (tgqual IS NULL OR strpos(pg_get_triggerdef(pg_trigger.oid), '''${UNDOING}''') = 0)`

/** The numbers of the columns that identify a row: the primary key, or else the oldest index that is as good. */
export const keyOf = (table: string) => `(
  SELECT (indkey::int2[])[0:indnkeyatts - 1] FROM pg_index WHERE indrelid = ${table} AND (indisprimary
    OR indisunique AND indimmediate AND indisvalid AND indpred IS NULL AND indexprs IS NULL AND NOT EXISTS (
      SELECT FROM pg_attribute WHERE attrelid = indrelid AND attnum = ANY ((indkey::int2[])[0:indnkeyatts - 1]) AND NOT attnotnull))
  ORDER BY NOT indisprimary, indexrelid LIMIT 1)`

/**
 * In a transaction with an older snapshot, `pg_attribute` shows the old columns, while triggers and these two functions
 * see the current ones.
 */
const HAS_OTHER_COLUMNS = `current_setting('transaction_isolation') <> 'read committed' AND (
          SELECT has_column_privilege(relation, (max(attnum) + 1)::int2, 'SELECT') IS NOT NULL
            OR bool_or(attname <> (pg_identify_object_as_address('pg_class'::regclass, relation, attnum)).object_names[3])
          FROM pg_attribute WHERE attrelid = relation AND attnum > 0)`

/** Whether row-level security applies to the user `u` in this row of `pg_class`. */
const hidesRows = (table: string) => `${table}.relrowsecurity AND NOT (u.rolsuper OR u.rolbypassrls
          OR pg_has_role(u.oid, ${table}.relowner, 'USAGE') AND NOT ${table}.relforcerowsecurity)`

/**
 * A partition has the name of its root, and its own order of columns. Privileges are those of the user who has logged
 * in, because a rollback takes no other role. Foreign keys are found through their internal triggers, because
 * `pg_constraint` has no index for the referenced table. It runs at each commit, and planning or compiling its query
 * would take longer than running it.
 */
export const DESCRIBE = `CREATE OR REPLACE FUNCTION seata.describe(relation oid) RETURNS json LANGUAGE plpgsql STABLE
SET plan_cache_mode = force_generic_plan SET jit = off
AS $$
DECLARE
  root oid := coalesce(pg_partition_root(relation), relation);
  family oid[] := ARRAY[relation, root];
  key_numbers int2[] := ${keyOf('root')};
BEGIN
  IF pg_partition_root(relation) = relation THEN
    WITH RECURSIVE tree (id) AS (SELECT root UNION ALL SELECT inhrelid FROM pg_inherits, tree WHERE inhparent = id)
    SELECT array_agg(id) INTO family FROM tree;
  END IF;
  RETURN (
    SELECT json_build_object(
      'relation', relation::text,
      'name', format('%I.%I', n.nspname, c.relname),
      'lockName', CASE WHEN n.nspname = 'public' THEN '' ELSE n.nspname || '.' END || c.relname,
      'isPartitioned', c.relkind = 'p',
      'columns', a.columns,
      'key', ARRAY(
        SELECT attname FROM unnest(key_numbers) WITH ORDINALITY AS k (number, place), pg_attribute
        WHERE attrelid = root AND attnum = k.number ORDER BY k.place),
      'hasTriggers', t.has_own OR r.has_own,
      'firesInUndo', (t.fires OR r.has_own) IS TRUE,
      'hasDeferrableKey', k.has_deferrable,
      'hasUnprovenConstraint', k.has_unproven OR a.has_unproven,
      'hasChildTriggers', f.has_child_triggers,
      'hasHiddenRelative', f.has_hidden,
      'problem', CASE
        WHEN key_numbers IS NULL THEN '${NO_KEY}'
        WHEN t.is_captured IS NOT TRUE 
          THEN format('its trigger ${TRIGGER} is missing or not ENABLE ALWAYS: apply the SQL from at-sql URL %I.%I', n.nspname, c.relname)
        WHEN t.has_forced OR r.has_forced THEN 'it has a trigger or rule that is ENABLE ALWAYS or ENABLE REPLICA: use a plain ENABLE'
        WHEN ${hidesRows('c')}
          THEN 'row-level security may hide its rows from the rollback: log in as its owner or with BYPASSRLS, and use SET ROLE'
        WHEN NOT (has_table_privilege(u.oid, root, 'SELECT') AND has_table_privilege(u.oid, root, 'INSERT')
          AND has_table_privilege(u.oid, root, 'UPDATE') AND has_table_privilege(u.oid, root, 'DELETE')
          AND has_schema_privilege(u.oid, n.oid, 'USAGE'))
          THEN format('%I lacks one of SELECT, INSERT, UPDATE and DELETE on it, or USAGE on its schema', u.rolname)
        WHEN NOT current_setting('track_counts')::bool THEN 'the setting track_counts is off'
        WHEN ${HAS_OTHER_COLUMNS}
          THEN 'its columns have changed since the local transaction began: repeat that'
      END)
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_roles u ON u.rolname = session_user,
      (SELECT bool_or(tgname = '${TRIGGER}' AND tgenabled = 'A' AND tgrelid = relation) AS is_captured,
         bool_or(${FIRES_IN_UNDO}) AS fires,
         bool_or(tgname <> '${TRIGGER}' AND tgenabled = 'O') AS has_own,
         bool_or(tgname <> '${TRIGGER}' AND tgenabled IN ('A', 'R')) AS has_forced
       FROM pg_trigger WHERE tgrelid = ANY (family) AND (NOT tgisinternal OR tgconstraint = 0)) t,
      (SELECT bool_or(ev_enabled = 'O') AS has_own, bool_or(ev_enabled IN ('A', 'R')) AS has_forced
       FROM pg_rewrite WHERE ev_class = root) r,
      (SELECT bool_or(condeferrable AND contype IN ('p', 'u', 'x')) AS has_deferrable,
         bool_or(NOT convalidated OR contype = 'c' AND pg_get_constraintdef(oid) ~* 'now\\(|_timestamp\\(|current_|localtime') AS has_unproven
       FROM pg_constraint WHERE conrelid IN (relation, root)) k,
      LATERAL (SELECT array_agg(number) FILTER (WHERE o.confrelid = relation) AS referenced,
         bool_or(o.confrelid = relation AND NOT ARRAY[o.confdeltype, o.confupdtype] <@ '{a,r}' AND (other.relhasrules
           OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = other.oid AND tgtype & 1 = 0 AND (tgenabled <> 'O' OR ${FIRES_IN_UNDO})))) AS has_child_triggers,
         bool_or(NOT (has_table_privilege(u.oid, other.oid, 'SELECT') AND has_schema_privilege(u.oid, other.relnamespace, 'USAGE'))
           OR ${hidesRows('other')}) AS has_hidden
       FROM pg_trigger JOIN pg_constraint o ON o.oid = tgconstraint JOIN pg_class other ON other.oid = tgconstrrelid, unnest(o.confkey) number
       WHERE tgrelid = relation) f,
      (SELECT array_agg(number) AS numbers
       FROM pg_index, unnest(indkey::int2[] || ARRAY(
         SELECT refobjsubid::int2 FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = indexrelid AND refobjid = relation)) number
       WHERE indrelid = relation AND (indisunique OR indisexclusion)) i,
      LATERAL (SELECT bool_or(EXISTS (SELECT FROM pg_constraint WHERE contypid = atttypid AND NOT convalidated)) AS has_unproven,
         coalesce(json_agg(json_build_object('name', attname, 'type', format_type(atttypid, atttypmod), 'generated', attgenerated,
           'identity', attidentity, 'isUnique', attnum = ANY (i.numbers), 'isReferenced', attnum = ANY (f.referenced)) ORDER BY attnum), '[]') AS columns
       FROM pg_attribute WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped) a
    WHERE c.oid = root);
END $$`
