// The SQL that restores the rows of one table in MySQL and MariaDB.

import { quoted } from '../../databases/mysql-driver.ts'
import { type Change, isSameRow, type Row } from '../common/changes.ts'
import { columnsNamed, type MysqlTable } from './catalog.ts'
import { type Column, literalOf } from './values.ts'

const MAX_BATCH_ROWS = 200
const MAX_BATCH_LENGTH = 500_000

/**
 * A condition that the table `target` has the row's values in these columns.
 * @param names the names of the columns in `target`, if they differ
 */
export function matching(
  columns: readonly Column[],
  row: Row,
  names: readonly string[] = columns.map(({ name }) => name)
): string {
  return `(${columns.map((column, i) => `target.${quoted(names[i]!)} = ${literalOf(column, row)}`).join(' AND ')})`
}

/** Divides parts of SQL into lists that fit into one statement each. */
export function* batchesOf(parts: Iterable<string>): Generator<string[]> {
  let batch: string[] = []
  let length = 0
  for (const part of parts) {
    if (batch.length === MAX_BATCH_ROWS || (length > 0 && length + part.length > MAX_BATCH_LENGTH)) {
      yield batch
      ;[batch, length] = [[], 0]
    }
    batch.push(part)
    length += part.length
  }
  if (batch.length > 0) yield batch
}

/**
 * Undoes the changes in reverse order. The server checks unique keys row by row, and in this order each intermediate
 * state is one that the table has been in, and so is valid.
 */
export function* undoStatements(table: MysqlTable, changes: readonly Change[]): Generator<string> {
  const key = columnsNamed(table, table.key)
  const image = (changes[0]!.before ?? changes[0]!.after)!
  const written = table.columns.filter(({ name, isGenerated }) => !isGenerated && Object.hasOwn(image, name))
  const target = `${table.name} AS target FORCE INDEX (${quoted(table.index)})`

  function update({ before, after }: Change): string {
    const assigned = table.columns.flatMap((column) => {
      const { name, isUpdatedAutomatically } = column
      const isChanged = written.includes(column) && before![name] !== after![name]
      // An assignment keeps ON UPDATE CURRENT_TIMESTAMP from changing the column.
      if (!isChanged && !isUpdatedAutomatically) return []
      return `${quoted(name)} = ${isChanged ? literalOf(column, before!) : quoted(name)}`
    })
    // If only a generated column has changed, assigning the others makes the server compute it again.
    if (assigned.length === 0) assigned.push(...written.map(({ name }) => `${quoted(name)} = ${quoted(name)}`))
    return `UPDATE ${target} SET ${assigned.join(', ')} WHERE ${matching(key, after!)}`
  }

  for (const run of runsOf(changes.filter(({ before, after }) => !isSameRow(before, after)).reverse())) {
    if (!run[0]!.before) {
      for (const batch of batchesOf(run.map(({ after }) => matching(key, after!))))
        yield `DELETE target FROM ${target} WHERE ${batch.join(' OR ')}`
    } else if (!run[0]!.after) {
      const rows = run.map(({ before }) => `(${written.map((column) => literalOf(column, before!))})`)
      for (const batch of batchesOf(rows))
        yield `INSERT INTO ${table.name} (${written.map(({ name }) => quoted(name))}) VALUES ${batch}`
    } else yield* run.map(update)
  }
}

/** Groups neighbours that are all inserts, all updates or all deletes. */
function runsOf(changes: readonly Change[]): Change[][] {
  const runs: Change[][] = []
  for (const change of changes) {
    const last = runs.at(-1)?.[0]
    if (last && !last.before === !change.before && !last.after === !change.after) runs.at(-1)!.push(change)
    else runs.push([change])
  }
  return runs
}
