// Repairs the `insertId` of a statement that calls LAST_INSERT_ID(expr), as the upserts of ORMs do. The server forgets
// that call when any trigger runs, and then reports 0 or the row's key. Only the session's LAST_INSERT_ID() stays right.
import { type Queryable, query } from '../../databases/mysql-driver.ts'
import { readSql } from '../../databases/sql/sql.ts'

type Header = { insertId?: number | string; readonly affectedRows?: number }

const SETS = /\blast_insert_id\s*\(\s*[^\s)]/i
const READS = /\blast_insert_id\s*\(\s*\)|@@(\w+\.)?(identity|last_insert_id)\b/i
/** The session's value while the statement runs. If it is still there afterwards, no row has reached the call. */
const UNTOUCHED = '-9223372036854775801'

export function setsInsertId(text: string): boolean {
  if (!/last_insert_id/i.test(text)) return false
  const sql = readSql(text, 'mysql')
  return sql.has(SETS) && sql.isWriting && sql.statements.length === 1
}

/** @param send sends the statement, and resolves with a list that begins with its header */
export async function keepingInsertId(
  connection: Queryable,
  sql: string,
  send: () => Promise<unknown>
): Promise<unknown> {
  if (!setsInsertId(sql)) return send()
  // A statement that also reads the value must get the true one.
  const isMarked = !readSql(sql, 'mysql').has(READS)
  if (isMarked)
    await query(connection, `SET @seata_last_id = LAST_INSERT_ID(), @seata_mark = LAST_INSERT_ID(${UNTOUCHED})`)
  const result = await send().catch(async (error) => {
    // If this fails too, the connection is broken.
    if (isMarked) await takeId(connection).catch(() => {})
    throw error
  })
  const [header = {}] = result as Header[]
  const id = isMarked || header.affectedRows ? await takeId(connection) : UNTOUCHED
  if (id !== UNTOUCHED && 'insertId' in header) header.insertId = Number.isSafeInteger(Number(id)) ? Number(id) : id
  return result
}

/** Reads the session's value, and puts the earlier one back if the statement has set none. */
async function takeId(connection: Queryable): Promise<string> {
  const [[id] = []] = await query(connection, 'SELECT CAST(LAST_INSERT_ID() AS SIGNED)')
  if (id === UNTOUCHED) await query(connection, 'DO LAST_INSERT_ID(@seata_last_id)')
  return id!
}
