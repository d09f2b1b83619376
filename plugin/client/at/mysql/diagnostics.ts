// Our check of a statement overwrites the session's ROW_COUNT(), FOUND_ROWS() and warnings, and no SQL can restore
// them. So if the next statement asks for them, the saved values are written into its text.
import { type Queryable, query, type Rows, textLiteral } from '../../databases/mysql-driver.ts'

export interface Diagnostics {
  readonly rowCount: number
  readonly foundRows: number
  readonly warnings: Rows
}

type Header = { readonly affectedRows?: number; readonly warningStatus?: number }

/** Quoted texts and comments are found too, so that nothing in them is replaced. */
const TOKEN =
  /'[^'\\]*(?:\\.[^'\\]*)*'|"[^"\\]*(?:\\.[^"\\]*)*"|`[^`]*`|\/\*.*?\*\/|(?:#|--\s)[^\n]*|\b(row_count|found_rows)\s*\(\s*\)|[()]/gis
const SHOW_WARNINGS = /^\s*show\s+warnings\b/i

export function asksForDiagnostics(sql: string): boolean {
  return /\b(row_count|found_rows)\s*\(/i.test(sql) || SHOW_WARNINGS.test(sql)
}

/** The diagnostics that the statement's result shows. Undefined if only the server can tell them. */
export function diagnosticsIn(result: unknown): Diagnostics | undefined {
  const { affectedRows, warningStatus } = (result as Header[])[0] ?? {}
  return warningStatus === 0 ? { rowCount: Number(affectedRows), foundRows: 0, warnings: [] } : undefined
}

/**
 * Also counts the images, to save a round trip.
 * @param result the result of the statement that has just run
 */
export async function readDiagnostics(connection: Queryable, result: unknown): Promise<[Diagnostics, images: number]> {
  const { affectedRows = -1, warningStatus } = [(result as Header[])[0]].flat().at(-1) ?? {}
  // The driver does not tell whether a statement that returns rows had warnings.
  const warnings = warningStatus === 0 ? [] : await query(connection, 'SHOW WARNINGS')
  const [[foundRows, images] = []] = await query(connection, 'SELECT FOUND_ROWS(), @seata_rows')
  return [{ rowCount: Number(affectedRows), foundRows: Number(foundRows), warnings }, Number(images)]
}

/** Undefined for an error that does not come from the server. */
export function diagnosticsOf(error: unknown): Diagnostics | undefined {
  const { errno, sqlMessage } = error as { errno?: number; sqlMessage?: string }
  return sqlMessage ? { rowCount: -1, foundRows: 0, warnings: [['Error', String(errno), sqlMessage]] } : undefined
}

export function withDiagnostics(sql: string, { rowCount, foundRows, warnings }: Diagnostics): string {
  if (SHOW_WARNINGS.test(sql)) {
    const rows = warnings.map(([level, code, text]) => ` UNION ALL SELECT '${level}', ${code}, ${textLiteral(text!)}`)
    const columns = `SELECT '' AS Level, 0 AS Code, ${textLiteral('')} AS Message FROM DUAL WHERE 0`
    return sql.replace(SHOW_WARNINGS, columns + rows.join(''))
  }
  let depth = 0
  return sql.replace(TOKEN, (token, name: string | undefined, at: number) => {
    depth += Number(token === '(') - Number(token === ')')
    if (!name) return token
    const value = /^row/i.test(name) ? rowCount : foundRows
    const isColumn =
      depth === 0 &&
      /^\s*select(\s.*,)?\s*$/is.test(sql.slice(0, at)) &&
      /^\s*($|[,;]|from\b)/i.test(sql.slice(at + token.length))
    return isColumn ? `${value} AS \`${token}\`` : `(${value})`
  })
}
