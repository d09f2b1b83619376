// The tables, procedures and triggers that record row changes in MySQL and MariaDB.
import { createHash } from 'node:crypto'
import { quoted } from '../../databases/mysql-driver.ts'
import { UNDO_CONTEXT } from '../common/changes.ts'
import { UndoStatus } from '../common/undo-log.ts'
import { type Column, imageSql } from './values.ts'

/**
 * Raised with each incompatible change of these objects. It is part of their names, because MySQL cannot replace a
 * procedure or trigger without a gap.
 */
export const VERSION = 1
export const TAKE = `seata_take_${VERSION}`
export const LOG = `seata_log_${VERSION}`
export const DESCRIBE = `seata_describe_${VERSION}`
/** The SQLSTATE of their errors. */
export const REFUSED = 'SE001'
/**
 * Not null during a rollback, when our triggers count the row changes in it. Triggers of the application have to test
 * it.
 */
export const UNDOING = '@seata_undoing'

/**
 * MySQL shares compiled triggers between sessions. Without a binary log, a trigger can read a numeric variable that its
 * session has never set as not NULL, if it was not NULL in the previous session. Texts are read correctly. So our
 * triggers read their switches as texts. We also set the switches to texts, for the triggers of 0.3.0 and of the
 * application.
 */
export const asText = (sql: string) => `CONCAT(${sql})`

/**
 * Matches the names of our triggers, and captures the signature. The `u` marks a table without a primary key, and hides
 * its triggers from 0.3.0, which would otherwise not start.
 */
export const OWN_TRIGGER = /^seata_u?([0-9a-f]{16})_(?:insert|update|delete)$/

/** The triggers of 0.3.0 lack this in their text. */
export const WHILE_CAPTURING = `${asText('@seata_capture')} IS NOT NULL`
/** Only the triggers of cascades.ts have this in their text. */
export const WHILE_CASCADING = `${WHILE_CAPTURING} AND @@foreign_key_checks`

const EVENTS = ['insert', 'update', 'delete'] as const
const SYSTEM = "('information_schema', 'performance_schema', 'mysql', 'sys')"

/**
 * What catalog.ts reads. Other databases matter because statements can write to them, and their foreign keys can refer
 * to this one.
 */
export const CATALOG_QUERIES: readonly string[] = [
  'SELECT DATABASE(), VERSION(), @@max_allowed_packet',
  `SELECT table_name, table_type, engine FROM information_schema.tables WHERE table_schema = DATABASE()`,
  `SELECT table_schema, table_name FROM information_schema.tables
    WHERE table_schema NOT IN ('information_schema', 'performance_schema', 'sys')`,
  `SELECT table_name, column_name, data_type, column_type, character_set_name, extra FROM information_schema.columns
    WHERE table_schema = DATABASE()`,
  `SELECT table_schema, table_name, constraint_name, column_name, referenced_table_schema, referenced_table_name, referenced_column_name
    FROM information_schema.key_column_usage
    WHERE table_schema NOT IN ${SYSTEM} AND DATABASE() IN (table_schema, referenced_table_schema) ORDER BY ordinal_position`,
  `SELECT constraint_schema, table_name, constraint_name, update_rule, delete_rule FROM information_schema.referential_constraints
    WHERE constraint_schema NOT IN ${SYSTEM} AND DATABASE() IN (constraint_schema, unique_constraint_schema)`,
  `SELECT event_object_table, trigger_name, action_statement FROM information_schema.triggers
    WHERE event_object_schema = DATABASE()`,
  `SELECT routine_schema, routine_name, routine_definition FROM information_schema.routines WHERE routine_schema NOT IN ${SYSTEM}`,
  `SELECT table_schema, table_name, view_definition FROM information_schema.views WHERE table_schema NOT IN ${SYSTEM}`
]

/** What the application can reach in other databases. The account of the migration may not see all of it. */
export const REACHABLE = `SELECT table_schema, table_name, IF(table_type = 'VIEW', 'view', 'table') FROM information_schema.tables
    WHERE table_schema NOT IN ${SYSTEM} AND table_schema <> DATABASE()
  UNION ALL SELECT routine_schema, routine_name, 'routine' FROM information_schema.routines
    WHERE routine_schema NOT IN ${SYSTEM} AND routine_schema <> DATABASE()`

/**
 * This is not among CATALOG_QUERIES, because the procedure of 0.3.0 does not have it. The last column tells whether an
 * index is unfit as the key. That includes an invisible index, for which FORCE INDEX fails.
 */
export const UNIQUE_INDEXES = `SELECT table_name, index_name, column_name, nullable = 'YES' OR sub_part IS NOT NULL OR index_type <> 'BTREE'
    /*!80000 OR is_visible = 'NO' */ /*M!100600 OR ignored = 'YES' */
  FROM information_schema.statistics WHERE table_schema = DATABASE() AND non_unique = 0 ORDER BY index_name <> 'PRIMARY', index_name, seq_in_index`

/** A dump of the schema alone, or a seed that empties all tables, leaves this table without its row. */
export const NEW_ID = 'INSERT IGNORE INTO seata_installation VALUES (1, UUID())'

/** The table of Java's client. Its unique key is the primary one here, which some hosted databases require. */
const UNDO_LOG = `CREATE TABLE IF NOT EXISTS undo_log (
  branch_id     BIGINT       NOT NULL,
  xid           VARCHAR(128) NOT NULL,
  context       VARCHAR(128) NOT NULL,
  rollback_info LONGBLOB     NOT NULL,
  log_status    INT          NOT NULL,
  log_created   DATETIME(6)  NOT NULL,
  log_modified  DATETIME(6)  NOT NULL,
  PRIMARY KEY (xid, branch_id)
) ENGINE = InnoDB DEFAULT CHARSET = utf8mb4`

/**
 * No row of this table is ever committed. A rollback to a savepoint, or a failed statement, removes the images together
 * with the changes.
 */
const IMAGES = `CREATE TABLE IF NOT EXISTS seata_images (
  local_transaction BIGINT NOT NULL,
  place             INT NOT NULL,
  signature         BINARY(16) NOT NULL,
  old_row           LONGBLOB,
  new_row           LONGBLOB,
  PRIMARY KEY (local_transaction, place)
) ENGINE = InnoDB`

/**
 * Returns and deletes the images of a local transaction. It deletes by the full key, because a range would lock the gap
 * into which other transactions insert.
 */
const TAKE_IMAGES = `CREATE PROCEDURE IF NOT EXISTS ${TAKE}(own BIGINT, expected VARCHAR(64) CHARSET utf8mb4)
BEGIN
  DECLARE remaining INT DEFAULT @seata_rows;
  IF NOT (own <=> @seata_capture AND HEX(expected) = HEX(DATABASE())) THEN
    SIGNAL SQLSTATE '${REFUSED}' SET MESSAGE_TEXT = 'the connection has changed its database or the variable @seata_capture';
  END IF;
  IF @seata_failed IS NOT NULL THEN SIGNAL SQLSTATE '${REFUSED}' SET MESSAGE_TEXT = @seata_failed; END IF;
  SET @seata_capture = NULL;
  IF remaining > 0 THEN
    SELECT signature, old_row, new_row FROM seata_images FORCE INDEX (PRIMARY) WHERE local_transaction = own ORDER BY place;
  END IF;
  WHILE remaining > 0 DO
    DELETE FROM seata_images WHERE local_transaction = own AND place = remaining;
    SET remaining = remaining - 1;
  END WHILE;
END`

/** Older versions of Java's table have an AUTO_INCREMENT column, which must not show in LAST_INSERT_ID(). */
const WRITE_LOG = `CREATE PROCEDURE IF NOT EXISTS ${LOG}(global_id VARCHAR(128) CHARSET utf8mb4, branch BIGINT, changes LONGBLOB)
BEGIN
  DECLARE last_id BIGINT UNSIGNED DEFAULT LAST_INSERT_ID();
  INSERT INTO undo_log (xid, branch_id, context, rollback_info, log_status, log_created, log_modified)
  VALUES (global_id, branch, '${UNDO_CONTEXT}', changes, ${UndoStatus.Changes}, NOW(6), NOW(6));
  IF LAST_INSERT_ID() <> last_id THEN DO LAST_INSERT_ID(last_id); END IF;
END`

/**
 * The procedure runs with the privileges of the account that applied the migration, because the application may not be
 * allowed to see all triggers and foreign keys.
 */
const DESCRIBE_SCHEMA = `CREATE PROCEDURE IF NOT EXISTS ${DESCRIBE}()
BEGIN
  SELECT id FROM seata_installation;
${CATALOG_QUERIES.map((sql) => `  ${sql};`).join('\n')}
END`

/** Each statement may be repeated. */
export const OBJECTS: readonly string[] = [
  UNDO_LOG,
  IMAGES,
  'CREATE TABLE IF NOT EXISTS seata_installation (one INT PRIMARY KEY, id CHAR(36) NOT NULL) ENGINE = InnoDB',
  NEW_ID,
  TAKE_IMAGES,
  WRITE_LOG,
  DESCRIBE_SCHEMA
]

/** To follow the removal of the triggers. `undo_log` stays, because Java services may use it. */
export const REMOVAL: readonly string[] = [
  ...[TAKE, LOG, DESCRIBE].map((name) => `DROP PROCEDURE IF EXISTS ${name}`),
  'DROP TABLE IF EXISTS seata_images, seata_installation'
]

export interface Recorded {
  /** As it is written in SQL. */
  readonly name: string
  readonly columns: readonly Column[]
  readonly key: readonly string[]
  /** The name of the key's index. */
  readonly index: string
}

/**
 * The signature is part of the names of a table's triggers and of their images. It changes whenever the triggers would
 * have to.
 */
export function signatureOf(table: Recorded): string {
  const known = { ...table, columns: table.columns.filter(({ codec }) => codec) }
  const parts = [VERSION, table.name, imageStatement(known, 'update', 'new')]
  return digestOf(JSON.stringify(table.index === 'PRIMARY' ? parts : [...parts, 'no primary key']))
}

export function digestOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16)
}

/**
 * If an UPDATE changes nothing, MariaDB shows the trigger a new ON UPDATE CURRENT_TIMESTAMP that it has not stored. So
 * such a row is read again.
 */
function imageStatement({ name, columns, key }: Recorded, event: string, image: string): string {
  if (event !== 'update' || image === 'old' || !columns.some(({ isUpdatedAutomatically }) => isUpdatedAutomatically))
    return `SET ${image}_image = ${imageSql(columns, image.toUpperCase())}`
  const isRow = key.map(quoted).map((column) => `target.${column} = NEW.${column}`)
  return `SELECT ${imageSql(columns, 'target')} INTO new_image
    FROM ${name} AS target WHERE ${isRow.join(' AND ')} LOCK IN SHARE MODE`
}

export function triggerNamesOf({ signature, index }: { signature: string; index: string }): string[] {
  return EVENTS.map((event) => `seata_${index === 'PRIMARY' ? '' : 'u'}${signature}_${event}`)
}

/**
 * A failure is remembered until the commit: if a stored function or trigger handles the error, the row stays changed
 * without an image.
 */
export function triggersOn(table: Recorded): string[] {
  const signature = signatureOf(table)
  return EVENTS.map((event, i) => {
    const images = [...(event === 'insert' ? [] : ['old']), ...(event === 'delete' ? [] : ['new'])]
    const size = images.map((image) => `LENGTH(${image}_image)`).join(' + ')
    return `CREATE TRIGGER IF NOT EXISTS ${triggerNamesOf({ ...table, signature })[i]} AFTER ${event.toUpperCase()} ON ${table.name} FOR EACH ROW
IF ${WHILE_CAPTURING} THEN BEGIN
  DECLARE old_image, new_image LONGBLOB;
  DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET @seata_failed = '${signature} failed'; RESIGNAL; END;
${images.map((image) => `  ${imageStatement(table, event, image)};`).join('\n')}
  IF @seata_rows >= @seata_max_rows THEN SIGNAL SQLSTATE '${REFUSED}' SET MESSAGE_TEXT = '${signature} maxRows'; END IF;
  IF (${size} <= @seata_digits_left) IS NOT TRUE THEN SIGNAL SQLSTATE '${REFUSED}' SET MESSAGE_TEXT = '${signature} maxBytes'; END IF;
  SET @seata_rows = @seata_rows + 1, @seata_digits_left = @seata_digits_left - (${size});
  INSERT INTO seata_images VALUES (@seata_capture, @seata_rows, '${signature}', old_image, new_image);
END; ELSEIF ${asText(UNDOING)} IS NOT NULL THEN SET ${UNDOING} = ${asText(`${UNDOING} + 1`)};
END IF`
  })
}

export function dropTrigger(name: string): string {
  return `DROP TRIGGER IF EXISTS ${quoted(name)}`
}

/**
 * The statement that makes the triggers record the changes of a local transaction. An image has two digits for each
 * byte.
 */
export function startCapture(id: string, rows: number, bytes: number): string {
  return `SET @seata_capture = _ascii'${id}', ${UNDOING} = NULL, @seata_failed = NULL, @seata_rows = 0, @seata_max_rows = ${rows}, @seata_digits_left = ${2 * bytes}`
}

export const STOP_CAPTURE = 'SET @seata_capture = NULL'

/** The assignments that begin a rollback. */
export const START_UNDO = `@seata_capture = NULL, ${UNDOING} = _ascii'0'`
