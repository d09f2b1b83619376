// Exports lists as CSV and JSON.

/**
 * A spreadsheet reads a cell that begins with one of these characters as a formula. A text from a client could then
 * read other cells or run programs.
 */
const FORMULA = /^[=+\-@\t\r\n＝＋－＠]/

/** @param {unknown} value */
export function csvCell(value) {
  if (typeof value === 'number') return String(value)
  const text = String(value ?? '')
  const safe = FORMULA.test(text) ? `'${text}` : text
  return /[",\r\n;\t]|^\s|\s$|^'/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe
}

/**
 * Formats rows as CSV. It begins with a byte order mark, without which Excel assumes another encoding.
 * @param {readonly string[]} names
 * @param {readonly (readonly unknown[])[]} rows
 */
export function csvOf(names, rows) {
  return `\ufeff${[names, ...rows].map((row) => row.map(csvCell).join(',')).join('\r\n')}\r\n`
}

/**
 * @param {string} name
 * @param {string} type
 * @param {string} text
 */
export function download(name, type, text) {
  const url = URL.createObjectURL(new Blob([text], { type }))
  const anchor = document.createElement('a')
  anchor.href = url
  anchor.download = name
  anchor.click()
  setTimeout(() => URL.revokeObjectURL(url), 60_000)
}
