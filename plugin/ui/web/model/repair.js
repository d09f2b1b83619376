// The commands with which an operator looks at a dirty row: a rollback found values that the transaction did not write.
import { visible } from '../texts/text.js'

/** @import { BranchDetail, TransactionDetail } from '../../../../tc-core/operator/operator.ts' */

/**
 * The SQL dialect of a resource. The default is MySQL, which also covers the resources of Seata's Go client, since
 * these are not JDBC URLs.
 * @param {string} resource
 */
function databaseOf(resource) {
  if (/^jdbc:postgresql:/.test(resource)) return 'postgresql'
  return /^jdbc:(oracle|dm|sqlserver|db2|h2|kingbase8|oscar):/.test(resource) ? 'other' : 'mysql'
}

/**
 * Quotes a text as an SQL literal. A backslash is an escape in MySQL. In PostgreSQL that depends on a setting, unless
 * the literal has the prefix E.
 * @param {string} text
 * @param {string} database
 */
function literal(text, database) {
  const safe = text.replaceAll("'", "''")
  if (database === 'other' || !text.includes('\\')) return `'${safe}'`
  return `${database === 'postgresql' ? 'E' : ''}'${safe.replaceAll('\\', '\\\\')}'`
}

/**
 * Quotes a table's name if needed. MySQL's clients and our Node client report the plain name, which may be a reserved
 * word. All other clients report what the application wrote in its SQL.
 * @param {string} table
 * @param {string} database
 * @param {boolean} isNode
 */
function tableName(table, database, isNode) {
  const quote = database === 'mysql' ? '`' : '"'
  if (database === 'mysql' || isNode)
    return table
      .split('.')
      .map((part) => quote + part.replaceAll(quote, quote + quote) + quote)
      .join('.')
  return /^("[^"]+"|[\w$]+)(\.("[^"]+"|[\w$]+))*$/.test(table) ? table : `"${table.replaceAll('"', '""')}"`
}

/**
 * Whether a text can be pasted into a terminal as it is, and is complete. The server ends a text that it has cut with
 * an ellipsis.
 * @param {string} text
 */
const isWhole = (text) => visible(text) === text && !text.endsWith('…')

/**
 * The branches whose data a person has to look at.
 * @param {TransactionDetail} transaction
 */
export function dirtyBranches({ stage, status, branchList }) {
  if (stage !== 'failed' || !status.includes('Rollback')) return []
  return branchList.filter(
    ({ mode, done, status: own, lastAnswer }) =>
      mode === 'AT' && !done && /RollbackFailed_Unretryable/.test(`${own} ${lastAnswer?.status}`)
  )
}

/**
 * The undo log as a table, in MySQL from 8 and MariaDB from 10.6 on. Java clients write each list with its type before
 * it; undo logs of other serializers have no rows here.
 */
const IMAGES = `SELECT n AS statement, t AS \`table\`, IF(b IS NULL, 'afterImage', 'beforeImage') AS image, COALESCE(b, a) AS \`column\`, COALESCE(x, y) AS value
FROM undo_log, JSON_TABLE(CONVERT(rollback_info USING utf8mb4), '$.sqlUndoLogs[1][*]' COLUMNS (n FOR ORDINALITY, t TEXT PATH '$.tableName',
  NESTED PATH '$.beforeImage.rows[1][*].fields[1][*]' COLUMNS (b TEXT PATH '$.name', x JSON PATH '$.value'),
  NESTED PATH '$.afterImage.rows[1][*].fields[1][*]' COLUMNS (a TEXT PATH '$.name', y JSON PATH '$.value'))) AS images`

/** The undo log of our Node client as a table, with a line for each column of each change. */
const NODE_IMAGES = {
  postgresql: `SELECT n AS change, c ->> 'table' AS "table", k AS "column", c -> 'before' ->> k AS "beforeImage", c -> 'after' ->> k AS "afterImage"
FROM undo_log, json_array_elements(convert_from(rollback_info, 'UTF8')::json -> 'changes') WITH ORDINALITY AS changes (c, n),
  json_object_keys(COALESCE(c ->> 'before', c ->> 'after')::json) AS k`,
  mysql: `SELECT n AS \`change\`, t AS \`table\`, k AS \`column\`,
  ${nodeValue('before')} AS beforeImage,
  ${nodeValue('after')} AS afterImage
FROM undo_log, JSON_TABLE(CONVERT(rollback_info USING utf8mb4), '$.changes[*]' COLUMNS (n FOR ORDINALITY, t TEXT CHARSET utf8mb4 PATH '$.table', c JSON PATH '$')) AS changes,
  JSON_TABLE(COALESCE(JSON_KEYS(c, '$.before'), JSON_KEYS(c, '$.after')), '$[*]' COLUMNS (k TEXT CHARSET utf8mb4 PATH '$')) AS names`
}

/** @param {string} image */
function nodeValue(image) {
  const value = `JSON_EXTRACT(c, CONCAT('$.${image}.', JSON_QUOTE(k)))`
  return `IF(JSON_TYPE(${value}) = 'STRING', JSON_UNQUOTE(${value}), NULL)`
}

/**
 * Our Node client names its kind of database in the application data, because its resource id may be any text.
 * @param {string | undefined} applicationData
 */
function nodeDatabaseOf(applicationData = '') {
  if (applicationData.includes('"undoLog":"node-mysql"')) return 'mysql'
  return applicationData.includes('"undoLog":"node-postgres"') ? 'postgresql' : undefined
}

/**
 * Builds the SQL for a branch. `images` is empty if the database has no such command. `missing` counts the rows that
 * are not in the command `current`. `isEncoded` means that some types have other texts in the images than in the
 * database.
 * @param {string} xid
 * @param {BranchDetail} branch
 */
export function commandsFor(xid, { id, resource, rows, rowCount, applicationData }) {
  const node = nodeDatabaseOf(applicationData)
  const database = node ?? databaseOf(resource)
  const where = `WHERE xid = ${literal(xid, database)} AND branch_id = ${id.replace(/\D/g, '')}`
  const stored = {
    mysql: 'CONVERT(rollback_info USING utf8mb4)',
    postgresql: "convert_from(rollback_info, 'UTF8')",
    other: 'rollback_info'
  }[database]
  // The Node client escapes separators in keys, and writes bytes as digits. Such a key would match no row.
  const isPlain = (/** @type {string} */ text) => isWhole(text) && !(node && /%([0-9a-f]{2}|$)|^\\x/.test(text))
  const listed = rows.filter(({ table, key }) => isPlain(table) && isPlain(key))
  const current = [...Map.groupBy(listed, ({ table }) => table)].map(([table, all]) => {
    // A row is listed again for each statement that has changed it.
    const keys = [...new Set(all.map(({ key }) => literal(key, database)))].join(', ')
    return `SELECT * FROM ${tableName(table, database, Boolean(node))} WHERE id IN (${keys});`
  })
  const javaImages = /^jdbc:(mysql|mariadb):/.test(resource) ? `${IMAGES}\n${where};` : ''
  return {
    images: node ? `${NODE_IMAGES[node]}\n${where} ORDER BY n, k;` : javaImages,
    isEncoded: node === 'mysql',
    undoLog: `SELECT context, ${stored} FROM undo_log ${where};`,
    current: current.join('\n'),
    missing: rowCount - listed.length,
    forget: `DELETE FROM undo_log ${where};`
  }
}
