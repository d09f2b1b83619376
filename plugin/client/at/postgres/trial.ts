// Tries the undo of a local transaction before its commit, if that undo is not certain to succeed. Ordinary changes
// need no trial.
import type { Change, NetChange } from '../common/changes.ts'
import { cannotUndo } from '../common/engine.ts'
import { codeOf, type PgClient, type PgColumn, type PgTable } from './images.ts'
import { PgRestorer } from './restorer.ts'
import { rowsOf } from './undo-statement.ts'

/** A missing privilege, function or operator. */
const ACCESS_RULE_VIOLATION = /^42/

/**
 * Rejects with SEATA_CANNOT_UNDO if a rollback would fail although nobody else has written. The caller must then roll
 * back.
 */
export async function tryUndo(client: PgClient, changes: readonly Change[], tables: readonly PgTable[]): Promise<void> {
  if (tables.some(({ problem }) => problem) || !isInDoubt(changes, tables)) return
  const names = [...new Set(changes.map(({ table }) => table))]
  await client.query('SAVEPOINT seata_trial')
  try {
    const restorer = await PgRestorer.open(client)
    for (const name of names) await restorer.describe(name)
    await restorer.restore(changes)
  } catch (error) {
    throw ACCESS_RULE_VIOLATION.test(codeOf(error))
      ? cannotUndo(names.join(', '), (error as Error).message, error)
      : error
  }
  await client.query('ROLLBACK TO seata_trial; RELEASE seata_trial')
}

function isInDoubt(changes: readonly Change[], tables: readonly PgTable[]): boolean {
  const turnsOffTriggers = tables.some(({ hasTriggers }) => hasTriggers)
  const net = Map.groupBy(rowsOf(changes, new Map(tables.map((table) => [table.name, table]))), ({ table }) => table)
  return tables.some((table) => {
    const rows = net.get(table.name)
    if (!rows) return false
    function changing(isWanted: (column: PgColumn) => boolean | null): NetChange[] {
      const columns = table.columns.filter(isWanted)
      return rows!.filter(({ before, after }) => columns.some(({ name }) => before?.[name] !== after?.[name]))
    }
    const referenced = changing(({ isReferenced }) => isReferenced)
    return (
      (table.hasUnprovenConstraint && rows.some(hasBefore)) ||
      (table.hasHiddenRelative && turnsOffTriggers) ||
      (table.hasChildTriggers && referenced.some(hasAfter)) ||
      // Rows may need each other's unique values.
      changing(({ isUnique }) => isUnique).filter(isUpdate).length > 1 ||
      // Children may have got another parent with the same value.
      (changes.length > 1 && referenced.some(hasBefore) && referenced.some(hasAfter)) ||
      // Such a row has to be deleted and inserted again.
      changing(({ identity }) => identity === 'a').some(isUpdate)
    )
  })
}

const hasBefore = ({ before }: NetChange) => before !== null
const hasAfter = ({ after }: NetChange) => after !== null
const isUpdate = (change: NetChange) => hasBefore(change) && hasAfter(change)
