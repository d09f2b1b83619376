// The tables and functions that record row changes in PostgreSQL. They are the same for every application.

/** Raised with each change of these objects. A client works only with its own version. */
export const VERSION = 1
export const TRIGGER = 'seata_capture'
/** The SQLSTATE of their errors. */
export const REFUSED = 'SE001'

/** With these settings, the text of a value is exact, and the same in every session. */
export const TEXT_SETTINGS = [
  "DateStyle = 'ISO, YMD'",
  'IntervalStyle = postgres',
  'TimeZone = UTC',
  'extra_float_digits = 3',
  'bytea_output = hex',
  "lc_monetary = 'C'"
]

/** The table of Java's client. */
const UNDO_LOG = `CREATE TABLE IF NOT EXISTS undo_log (
  id            BIGSERIAL    PRIMARY KEY,
  branch_id     BIGINT       NOT NULL,
  xid           VARCHAR(128) NOT NULL,
  context       VARCHAR(128) NOT NULL,
  rollback_info BYTEA        NOT NULL,
  log_status    INT          NOT NULL,
  log_created   TIMESTAMP(0) NOT NULL,
  log_modified  TIMESTAMP(0) NOT NULL,
  CONSTRAINT ux_undo_log UNIQUE (xid, branch_id)
)`

/** No row of it is ever committed, so each transaction sees only its own. */
const IMAGES = `CREATE UNLOGGED TABLE IF NOT EXISTS seata.images (
  local_transaction xid8 DEFAULT pg_current_xact_id(),
  rows_left         int,
  relation          oid,
  statement         timestamptz DEFAULT statement_timestamp(),
  old_row           text,
  new_row           text,
  PRIMARY KEY (local_transaction, rows_left)
)`

/** The limits count down in settings, which a savepoint restores together with the rows. */
const CAPTURE = `CREATE OR REPLACE FUNCTION seata.capture() RETURNS trigger LANGUAGE plpgsql
SET ${TEXT_SETTINGS.join(' SET ')}
AS $$
DECLARE
  old_row text := OLD::text;
  new_row text := NEW::text;
  rows_left int := current_setting('seata.rows_left')::int - 1;
  bytes_left bigint := current_setting('seata.bytes_left')::bigint
    - coalesce(octet_length(old_row), 0) - coalesce(octet_length(new_row), 0);
BEGIN
  IF rows_left < 0 OR bytes_left < 0 THEN
    RAISE 'changes of % cannot be undone, because the local transaction exceeds the limit %',
      TG_RELID::regclass, CASE WHEN rows_left < 0 THEN 'maxRows' ELSE 'maxBytes' END USING ERRCODE = '${REFUSED}';
  END IF;
  INSERT INTO seata.images (rows_left, relation, old_row, new_row) VALUES (rows_left, TG_RELID, old_row, new_row);
  rows_left := set_config('seata.rows_left', rows_left::text, true);
  bytes_left := set_config('seata.bytes_left', bytes_left::text, true);
  RETURN NULL;
END $$`

const GUARD = `CREATE OR REPLACE FUNCTION seata.guard() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF current_setting('seata.committing', true) = 'on' THEN RETURN NULL; END IF;
  RAISE 'changes of % cannot be undone, because a COMMIT or SET CONSTRAINTS ALL IMMEDIATE came before their branch was registered',
    NEW.relation::regclass USING ERRCODE = '${REFUSED}';
END $$`

/** A partition is described with its own order of columns, and otherwise as its root. */
const DESCRIBE = `CREATE OR REPLACE FUNCTION seata.describe(relation oid) RETURNS json LANGUAGE plpgsql STABLE AS $$
DECLARE
  root oid := coalesce(pg_partition_root(relation), relation);
BEGIN
  RETURN (
    SELECT json_build_object(
      'relation', relation::text,
      'name', format('%I.%I', n.nspname, c.relname),
      'lockName', CASE WHEN n.nspname = 'public' THEN '' ELSE n.nspname || '.' END || c.relname,
      'isPartitioned', c.relkind = 'p',
      'columns', (
        SELECT coalesce(json_agg(json_build_object('name', attname, 'type', format_type(atttypid, atttypmod),
          'generated', attgenerated, 'identity', attidentity) ORDER BY attnum), '[]')
        FROM pg_attribute WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped),
      'key', ARRAY(
        SELECT attname FROM pg_constraint, unnest(conkey) WITH ORDINALITY AS k (number, place), pg_attribute
        WHERE conrelid = root AND contype = 'p' AND attrelid = root AND attnum = k.number ORDER BY k.place),
      'hasTriggers', t.has_own OR r.has_own,
      'hasDeferrableKey', k.has_deferrable,
      'problem', CASE
        WHEN k.has_primary IS NOT TRUE THEN 'it has no primary key'
        WHEN t.is_captured IS NOT TRUE THEN 'its trigger ${TRIGGER} is missing or not ENABLE ALWAYS: apply the SQL from at-sql again'
        WHEN t.has_forced OR r.has_forced THEN 'it has a trigger or rule that is ENABLE ALWAYS or ENABLE REPLICA'
        WHEN k.has_unchecked THEN 'it has a constraint that is NOT VALID, which old rows may violate'
        WHEN c.relrowsecurity AND NOT (u.rolsuper OR u.rolbypassrls
          OR pg_has_role(u.oid, c.relowner, 'USAGE') AND NOT c.relforcerowsecurity)
          THEN 'row-level security may hide its rows from the rollback'
        WHEN NOT (has_table_privilege(u.oid, root, 'SELECT') AND has_table_privilege(u.oid, root, 'INSERT')
          AND has_table_privilege(u.oid, root, 'UPDATE') AND has_table_privilege(u.oid, root, 'DELETE'))
          THEN format('%I lacks one of SELECT, INSERT, UPDATE and DELETE on it', u.rolname)
      END)
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_roles u ON u.rolname = session_user,
      (SELECT bool_or(tgname = '${TRIGGER}' AND tgenabled = 'A' AND tgrelid = relation) AS is_captured,
         bool_or(tgname <> '${TRIGGER}' AND tgenabled = 'O') AS has_own,
         bool_or(tgname <> '${TRIGGER}' AND tgenabled IN ('A', 'R')) AS has_forced
       FROM pg_trigger WHERE tgrelid IN (relation, root) AND (NOT tgisinternal OR tgconstraint = 0)) t,
      (SELECT bool_or(ev_enabled = 'O') AS has_own, bool_or(ev_enabled IN ('A', 'R')) AS has_forced
       FROM pg_rewrite WHERE ev_class = root) r,
      (SELECT bool_or(contype = 'p' AND conrelid = root) AS has_primary, bool_or(NOT convalidated) AS has_unchecked,
         bool_or(condeferrable AND contype IN ('p', 'u', 'x')) AS has_deferrable
       FROM pg_constraint WHERE conrelid IN (relation, root)) k
    WHERE c.oid = root);
END $$`

const TAKE_IMAGES = `CREATE OR REPLACE FUNCTION seata.take_images() RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  own xid8 := pg_current_xact_id_if_assigned();
  images json;
BEGIN
  IF own IS NULL THEN RETURN '[]'; END IF;
  WITH taken AS (DELETE FROM seata.images WHERE local_transaction = own RETURNING *)
  SELECT json_agg(ARRAY[relation::text, statement::text, old_row, new_row] ORDER BY rows_left DESC) INTO images FROM taken;
  RETURN coalesce(images, '[]');
END $$`

/** Triggers miss TRUNCATE, DDL and tables that lack them, so it looks at the locks. Writing to a foreign table takes no transaction id. */
const TAKE = `CREATE OR REPLACE FUNCTION seata.take() RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  tables json;
  altered text;
BEGIN
  IF current_setting('seata.capture', true) IS DISTINCT FROM 'on' THEN
    RAISE 'changes cannot be undone, because the setting seata.capture was reset' USING ERRCODE = '${REFUSED}';
  END IF;
  IF pg_current_xact_id_if_assigned() IS NULL AND NOT EXISTS (SELECT FROM pg_foreign_table) THEN RETURN NULL; END IF;
  SET LOCAL seata.committing = on;
  SET CONSTRAINTS ALL IMMEDIATE;
  SELECT json_agg(seata.describe(l.relation)), min(l.relation::regclass::text) FILTER (WHERE l.mode <> 'RowExclusiveLock')
  INTO tables, altered
  FROM pg_locks l
  WHERE l.pid = pg_backend_pid() AND l.locktype = 'relation' AND l.relation <> 'seata.images'::regclass
    AND l.mode IN ('RowExclusiveLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
    AND (SELECT relkind IN ('r', 'p', 'f', 'm') AND relpersistence <> 't' FROM pg_class WHERE oid = l.relation) IS NOT FALSE;
  IF altered IS NOT NULL THEN
    RAISE 'changes of % cannot be undone, because of TRUNCATE, DDL or LOCK TABLE', altered USING ERRCODE = '${REFUSED}';
  END IF;
  RETURN json_build_object('tables', coalesce(tables, '[]'), 'images', seata.take_images());
END $$`

/** Each statement may be repeated. */
export const OBJECTS: readonly string[] = [
  UNDO_LOG,
  'CREATE SCHEMA IF NOT EXISTS seata',
  'CREATE TABLE IF NOT EXISTS seata.installation AS SELECT gen_random_uuid() AS id, 0 AS version',
  IMAGES,
  CAPTURE,
  GUARD,
  DESCRIBE,
  TAKE_IMAGES,
  TAKE,
  'DROP TRIGGER IF EXISTS guard ON seata.images',
  'CREATE CONSTRAINT TRIGGER guard AFTER INSERT ON seata.images INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION seata.guard()',
  'GRANT USAGE ON SCHEMA seata TO PUBLIC',
  'GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA seata TO PUBLIC',
  'GRANT SELECT ON seata.installation TO PUBLIC',
  'GRANT SELECT, INSERT, DELETE ON seata.images TO PUBLIC',
  'ALTER TABLE seata.installation REPLICA IDENTITY FULL',
  `UPDATE seata.installation SET version = ${VERSION}`
]

/** CASCADE removes the triggers. `undo_log` stays, because Java services may use it. */
export const REMOVAL: readonly string[] = [
  'DROP FUNCTION IF EXISTS seata.capture, seata.guard, seata.describe, seata.take_images, seata.take CASCADE',
  'DROP TABLE IF EXISTS seata.images, seata.installation'
]

/** It also fires in sessions that have turned off other triggers, as a rollback does. */
export function triggerOn(table: string): string[] {
  return [
    `CREATE OR REPLACE TRIGGER ${TRIGGER} AFTER INSERT OR UPDATE OR DELETE ON ${table} FOR EACH ROW
WHEN (current_setting('seata.capture', true) = 'on') EXECUTE FUNCTION seata.capture()`,
    `ALTER TABLE ${table} ENABLE ALWAYS TRIGGER ${TRIGGER}`
  ]
}

/** The statements that make the triggers record the changes of the current local transaction. */
export function startCapture(rows: number, bytes: number): string {
  return `SET LOCAL seata.capture = on; SET LOCAL seata.rows_left = ${rows}; SET LOCAL seata.bytes_left = ${bytes}`
}
