// Finds the messages of an application that need attention, for its report to the coordinator.
import type { Leftovers } from '../../../tc-core/wire/leftovers.ts'
import { MAX_EXAMPLES, OVERDUE_MS } from '../../../tc-core/wire/service-report.ts'
import type { Database } from '../databases/database.ts'
import { declaredName, messageIn, statesSql, xidOf } from './message-states.ts'
import { IS_OWN } from './outbox.ts'

const MAX_COUNTED = 10_000
/** The most names that one report reads from a table. */
export const MAX_NAMES = 500
export const UNDECLARED = 'the reporting process declares no afterCommit of this name'

/**
 * The messages of one stored name that are unsent long after they were due, are stopped, or are suspects. Never rejects.
 * @param remark comes before the error of each example
 */
export async function leftoversOf(
  database: Database,
  application: string,
  name: string,
  remark = ''
): Promise<Leftovers> {
  const { table, now, columns, is, isUnsent, isSuspect } = statesSql(database.dialect)
  const source = declaredName(name)
  const none = { kind: 'messages', source, count: 0, oldestMs: 0, examples: [] } as const
  const isDelayed = source !== name
  // The ORDER BY decides which index the database uses, and `created` leads to that of the unsent messages. Otherwise a
  // table with many delayed messages would make PostgreSQL take an index that has all sent ones too.
  const where = isDelayed
    ? `due < ${now} - ${OVERDUE_MS} ORDER BY due`
    : `${isUnsent} AND (created < ${now} - ${OVERDUE_MS} OR ${is.stopped} OR ${isSuspect}) ORDER BY created`
  const overdue = `FROM ${table} WHERE ${IS_OWN} AND ${where}`
  const ask = (sql: string) => database.query(sql, [application, name])
  try {
    const oldest = (await ask(`SELECT ${columns} ${overdue} LIMIT ${MAX_EXAMPLES}`)).map(messageIn)
    if (oldest.length === 0) return none
    const [[count, stopped] = []] = await ask(
      `SELECT COUNT(*), COUNT(CASE WHEN ${is.stopped} THEN 1 END) FROM (SELECT due, expires ${overdue} LIMIT ${MAX_COUNTED}) AS counted`
    )
    const { readAt, createdAt, dueAt } = oldest[0]!
    return {
      ...none,
      count: Number(count),
      stopped: Number(stopped),
      oldestMs: Math.max(0, readAt - (isDelayed ? dueAt! : createdAt)),
      examples: oldest.map((one) => ({
        id: one.key,
        xid: xidOf(one),
        error: [remark, one.error].filter(Boolean).join('; ')
      }))
    }
  } catch {
    // The relay logs why the outbox cannot be read.
    return { ...none, count: null }
  }
}

/** Up to MAX_NAMES names under which the application has rows. */
export async function storedNames(database: Database, application: string): Promise<string[]> {
  // Each statement finds the next name in the index, whereas SELECT DISTINCT would read all rows.
  const next = `SELECT name FROM ${statesSql(database.dialect).table} WHERE application = ? AND name > ? ORDER BY name LIMIT 1`
  const names: string[] = []
  while (names.length < MAX_NAMES) {
    const [row] = await database.query(next, [application, names.at(-1) ?? ''])
    if (!row) break
    names.push(String(row[0]))
  }
  return names
}

/** The overdue messages under all other names than these. Rejects if the names cannot be read. */
export async function undeclaredLeftovers(
  database: Database,
  application: string,
  declared: ReadonlySet<string>
): Promise<Leftovers[]> {
  const found: Leftovers[] = []
  for (const name of await storedNames(database, application))
    if (!declared.has(name)) found.push(await leftoversOf(database, application, name, UNDECLARED))
  const overdue = found.filter(({ count }) => count !== 0).sort((a, b) => b.oldestMs - a.oldestMs)
  return Array.from(Map.groupBy(overdue, ({ source }) => source).values(), (same) => same.reduce(sumOf))
}

function sumOf(older: Leftovers, other: Leftovers): Leftovers {
  if (older.count === null || other.count === null) return older.count === null ? other : older
  return {
    ...older,
    count: older.count + other.count,
    stopped: older.stopped! + other.stopped!,
    examples: [...older.examples, ...other.examples]
  }
}
