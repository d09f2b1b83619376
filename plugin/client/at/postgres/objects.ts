// The tables and functions that record row changes in PostgreSQL. They are the same for every application.
import { ownTableSql } from '../../databases/own-tables.ts'
import { DESCRIBE, TRIGGER } from './describe.ts'

/**
 * Raised with each change of these objects that an earlier client cannot work with. A client works only with its own
 * version.
 */
export const VERSION = 1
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

/** The text of a `regclass` or `regtype` names its schema only if that is not in the search path. */
const WITH_TEXT_SETTINGS = [...TEXT_SETTINGS, 'search_path = pg_catalog'].map((setting) => `SET ${setting}`).join(' ')

/**
 * The table has the columns of Java's. The view shows a record only to users who may read all rows of the tables in it.
 */
const UNDO_LOG = ownTableSql({
  name: 'undo_log',
  columns: `
    id            BIGINT,
    branch_id     BIGINT       NOT NULL,
    xid           VARCHAR(128) NOT NULL,
    context       VARCHAR(128) NOT NULL,
    rollback_info BYTEA        NOT NULL,
    log_status    INT          NOT NULL,
    log_created   TIMESTAMP(0) NOT NULL,
    log_modified  TIMESTAMP(0) NOT NULL,
    CONSTRAINT ux_undo_log PRIMARY KEY (xid, branch_id)`,
  shown: `NOT EXISTS (
      SELECT FROM regexp_matches(encode(rollback_info, 'escape'), '"relation":"([0-9]+)","statement":[0-9]', 'g') AS found,
        coalesce(pg_partition_root(found[1]::oid)::oid, found[1]::oid) AS root
      WHERE row_security_active(root) OR NOT has_table_privilege(root, 'SELECT'))`
})

/** Java's client names this sequence in its statements, and the table of 0.3.0 takes its ids from it. */
const LOG_SEQUENCE = `DO $$ BEGIN
  CREATE SEQUENCE IF NOT EXISTS undo_log_id_seq;
  GRANT USAGE ON SEQUENCE undo_log_id_seq TO PUBLIC;
EXCEPTION WHEN insufficient_privilege THEN NULL;
END $$`

/** A dump of the schema alone, or a seed that empties all tables, leaves this table without its row. */
export const NEW_ID = `INSERT INTO seata.installation SELECT gen_random_uuid(), ${VERSION} WHERE NOT EXISTS (SELECT FROM seata.installation)`

/**
 * No row of this table is ever committed. The rows of a transaction form a linked list, which begins at the setting
 * `seata.last_image`. Reading them through an index would make unrelated serializable transactions fail each other.
 */
const IMAGES = `CREATE UNLOGGED TABLE IF NOT EXISTS seata.images (
  previous  tid,
  relation  oid,
  statement timestamptz DEFAULT statement_timestamp(),
  old_row   text,
  new_row   text
)`

/**
 * The trigger keeps its state in settings, because a rollback to a savepoint restores settings together with the rows.
 */
const CAPTURE = `CREATE OR REPLACE FUNCTION seata.capture() RETURNS trigger LANGUAGE plpgsql
${WITH_TEXT_SETTINGS}
AS $$
DECLARE
  old_row text := OLD::text;
  new_row text := NEW::text;
  last_image tid := nullif(current_setting('seata.last_image'), '');
  rows_left int := current_setting('seata.rows_left')::int - 1;
  bytes_left bigint := current_setting('seata.bytes_left')::bigint
    - coalesce(octet_length(old_row), 0) - coalesce(octet_length(new_row), 0);
BEGIN
  IF rows_left < 0 OR bytes_left < 0 THEN
    RAISE 'changes of % cannot be undone, because the local transaction exceeds the limit %',
      TG_RELID::regclass, CASE WHEN rows_left < 0 THEN 'maxRows' ELSE 'maxBytes' END USING ERRCODE = '${REFUSED}';
  END IF;
  INSERT INTO seata.images (previous, relation, old_row, new_row) VALUES (last_image, TG_RELID, old_row, new_row) RETURNING ctid INTO last_image;
  last_image := set_config('seata.last_image', last_image::text, true);
  rows_left := set_config('seata.rows_left', rows_left::text, true);
  bytes_left := set_config('seata.bytes_left', bytes_left::text, true);
  RETURN NULL;
END $$`

const TEXT_OF = `CREATE OR REPLACE FUNCTION seata.text_of(value record) RETURNS text LANGUAGE plpgsql
${WITH_TEXT_SETTINGS}
AS $$ BEGIN RETURN value::text; END $$`

/** Refuses a commit with changes that the client has not taken. */
const GUARD = `CREATE OR REPLACE FUNCTION seata.guard() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF current_setting('seata.committing', true) = 'on' THEN RETURN NULL; END IF;
  RAISE 'changes of % cannot be undone, because a COMMIT or SET CONSTRAINTS ALL IMMEDIATE came before their branch was registered',
    NEW.relation::regclass USING ERRCODE = '${REFUSED}';
END $$`

const GUARD_TRIGGER = `DO $$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = 'seata.images'::regclass) THEN
    CREATE CONSTRAINT TRIGGER guard AFTER INSERT ON seata.images INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION seata.guard();
  END IF;
END $$`

/** Deletes the images and returns them, the newest first. */
const TAKE_IMAGES = `CREATE OR REPLACE FUNCTION seata.take_images() RETURNS json LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  place tid := nullif(current_setting('seata.last_image'), '');
  image json;
  images json[] := '{}';
BEGIN
  WHILE place IS NOT NULL LOOP
    DELETE FROM seata.images WHERE ctid = place
    RETURNING previous, to_json(ARRAY[relation::text, statement::text, old_row, new_row]) INTO STRICT place, image;
    images := array_append(images, image);
  END LOOP;
  RETURN to_json(images);
END $$`

/**
 * Returns the written tables and the images. Triggers miss TRUNCATE, DDL and tables that lack them, so the function
 * finds these by the transaction's locks. Writing to a foreign table takes no transaction id.
 */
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
  SET LOCAL seata.committing = off;
  WITH held AS (
    SELECT relation, mode, format('%s %s', classid::regclass, objid) AS id FROM pg_locks
    WHERE pid = pg_backend_pid() AND mode NOT IN ('AccessShareLock', 'RowShareLock', 'SIReadLock') AND (
      locktype = 'object' AND mode = 'AccessExclusiveLock'
      OR locktype = 'relation' AND relation <> 'seata.images'::regclass AND (
        SELECT relpersistence <> 't' AND (relkind IN ('r', 'p', 'f', 'm') OR mode <> 'RowExclusiveLock') FROM pg_class WHERE oid = relation) IS NOT FALSE))
  SELECT
    (SELECT string_agg(DISTINCT coalesce(relation::regclass::text, id), ', ') FROM held WHERE mode <> 'RowExclusiveLock'),
    (SELECT json_agg(seata.describe(id)) FROM (
      SELECT DISTINCT unnest(ARRAY[relation, pg_partition_root(relation)]) AS id FROM held WHERE mode = 'RowExclusiveLock') written WHERE id IS NOT NULL)
  INTO altered, tables;
  IF altered IS NOT NULL THEN
    RAISE 'changes of % cannot be undone, because of TRUNCATE, DDL, LOCK TABLE or a deleted large object', altered USING ERRCODE = '${REFUSED}';
  END IF;
  RETURN json_build_object('tables', coalesce(tables, '[]'), 'images', seata.take_images());
END $$`

/**
 * The trigger also fires in sessions that have turned off other triggers, as a rollback does. A table that has it
 * already is not locked, so the migration can be repeated under load.
 */
const WATCH = `CREATE OR REPLACE PROCEDURE seata.watch(target regclass) LANGUAGE plpgsql AS $$
BEGIN
  IF ${isWatched('target::oid')} THEN RETURN; END IF;
  EXECUTE format('CREATE OR REPLACE TRIGGER ${TRIGGER} AFTER INSERT OR UPDATE OR DELETE ON %s FOR EACH ROW
    WHEN (current_setting(''seata.capture'', true) = ''on'') EXECUTE FUNCTION seata.capture()', target);
  EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER ${TRIGGER}', target);
END $$`

/**
 * The SQL condition that a table and its partitions have our trigger. A partition may have its own from before it was
 * attached.
 */
export function isWatched(oid: string): string {
  return `(SELECT bool_and(tgenabled = 'A') AND bool_or(tgrelid = ${oid}) FROM pg_trigger
      WHERE tgname = '${TRIGGER}' AND tgrelid = ANY (${oid} || ARRAY(SELECT relid::oid FROM pg_partition_tree(${oid}))))`
}

/** Each statement may be repeated. */
export const OBJECTS: readonly string[] = [
  UNDO_LOG,
  LOG_SEQUENCE,
  'CREATE SCHEMA IF NOT EXISTS seata',
  'CREATE TABLE IF NOT EXISTS seata.installation AS SELECT gen_random_uuid() AS id, 0 AS version',
  NEW_ID,
  IMAGES,
  CAPTURE,
  TEXT_OF,
  GUARD,
  GUARD_TRIGGER,
  DESCRIBE,
  TAKE_IMAGES,
  TAKE,
  WATCH,
  'GRANT USAGE ON SCHEMA seata TO PUBLIC',
  'GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA seata TO PUBLIC',
  'GRANT SELECT ON seata.installation TO PUBLIC',
  'GRANT SELECT, INSERT, DELETE ON seata.images TO PUBLIC',
  'ALTER TABLE seata.installation REPLICA IDENTITY FULL',
  `UPDATE seata.installation SET version = ${VERSION}`
]

/** CASCADE removes the triggers. `undo_log` stays, because Java services may use it. */
export const REMOVAL: readonly string[] = [
  'DROP ROUTINE IF EXISTS seata.capture, seata.text_of, seata.guard, seata.describe, seata.take_images, seata.take, seata.watch CASCADE',
  'DROP TABLE IF EXISTS seata.images, seata.installation'
]

/** The statements that make the triggers record the changes of the current local transaction. */
export function startCapture(rows: number, bytes: number): string {
  return `SET LOCAL seata.capture = on; SET LOCAL seata.last_image = ''; SET LOCAL seata.rows_left = ${rows}; SET LOCAL seata.bytes_left = ${bytes}`
}
