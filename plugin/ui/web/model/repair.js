// The commands with which an operator looks at a dirty row: a rollback found values that the transaction did not write.
import { visible } from '../texts/text.js'

/** @import { BranchDetail, TransactionDetail } from '../../../../tc-core/link/operator.ts' */

/**
 * What is not named here is MySQL or behaves like it, as do the resources of Seata's Go client, which are no JDBC addresses.
 * @param {string} resource
 */
function databaseOf(resource) {
  if (/^jdbc:postgresql:/.test(resource)) return 'postgresql'
  return /^jdbc:(oracle|dm|sqlserver|db2|h2|kingbase8|oscar):/.test(resource) ? 'other' : 'mysql'
}

/**
 * A text as a literal of SQL. Backslashes escape in MySQL, and in PostgreSQL if an old setting says so, or after an E.
 * @param {string} text
 * @param {string} resource
 */
export function literal(text, resource) {
  const database = databaseOf(resource)
  const safe = text.replaceAll("'", "''")
  if (database === 'other' || !text.includes('\\')) return `'${safe}'`
  return `${database === 'postgresql' ? 'E' : ''}'${safe.replaceAll('\\', '\\\\')}'`
}

/**
 * MySQL's clients report the plain name, which may be a reserved word, all others report what the application wrote in its SQL.
 * @param {string} table
 * @param {string} resource
 */
function tableName(table, resource) {
  if (databaseOf(resource) === 'mysql')
    return table
      .split('.')
      .map((part) => `\`${part.replaceAll('`', '``')}\``)
      .join('.')
  return /^("[^"]+"|[\w$]+)(\.("[^"]+"|[\w$]+))*$/.test(table) ? table : `"${table.replaceAll('"', '""')}"`
}

/** Whether it can be pasted into a terminal as it is, and is all there: the server ends texts that it has cut with an ellipsis. @param {string} text */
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
 * The undo log as a table, in MySQL from 8 and MariaDB from 10.6 on. Java clients write each list with its type before it; undo logs of other serializers
 * have no rows here.
 */
const IMAGES = `SELECT n AS statement, t AS \`table\`, IF(b IS NULL, 'afterImage', 'beforeImage') AS image, COALESCE(b, a) AS \`column\`, COALESCE(x, y) AS value
FROM undo_log, JSON_TABLE(CONVERT(rollback_info USING utf8mb4), '$.sqlUndoLogs[1][*]' COLUMNS (n FOR ORDINALITY, t TEXT PATH '$.tableName',
  NESTED PATH '$.beforeImage.rows[1][*].fields[1][*]' COLUMNS (b TEXT PATH '$.name', x JSON PATH '$.value'),
  NESTED PATH '$.afterImage.rows[1][*].fields[1][*]' COLUMNS (a TEXT PATH '$.name', y JSON PATH '$.value'))) AS images`

/**
 * `images` is empty if the database has no such command. `missing` counts the rows that are not in the command `current`.
 * @param {string} xid
 * @param {BranchDetail} branch
 */
export function commandsFor(xid, { id, resource, rows, rowCount }) {
  const where = `WHERE xid = ${literal(xid, resource)} AND branch_id = ${id.replace(/\D/g, '')}`
  const images = {
    mysql: 'CONVERT(rollback_info USING utf8mb4)',
    postgresql: "convert_from(rollback_info, 'UTF8')",
    other: 'rollback_info'
  }[databaseOf(resource)]
  const listed = rows.filter(({ table, key }) => isWhole(table) && isWhole(key))
  const current = [...Map.groupBy(listed, ({ table }) => table)].map(([table, all]) => {
    // A row is listed again for each statement that has changed it.
    const keys = [...new Set(all.map(({ key }) => literal(key, resource)))].join(', ')
    return `SELECT * FROM ${tableName(table, resource)} WHERE id IN (${keys});`
  })
  return {
    images: /^jdbc:(mysql|mariadb):/.test(resource) ? `${IMAGES}\n${where};` : '',
    undoLog: `SELECT context, ${images} FROM undo_log ${where};`,
    current: current.join('\n'),
    missing: rowCount - listed.length,
    forget: `DELETE FROM undo_log ${where};`
  }
}
