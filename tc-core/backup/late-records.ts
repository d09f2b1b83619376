// Records that were on their way when a store lost data, and now lie beyond the end of their log. Their writer removes them only if it gets the time.
// Otherwise the log would grow toward them, and take them for its own.
import type { LogAccess } from '../replication/context.ts'
import { readAll, retry } from '../replication/slot.ts'
import { chunked } from '../storage/common/port.ts'
import { readState } from './stored-state.ts'

/** Records that are searched on each side of the former end. Whoever has reported that may have been behind the leader. */
const REACH = 1_000
const BATCH = 30

/**
 * @param has the last record of the log
 * @param had the last one that is known to have been there
 */
export async function removeLateRecords(log: LogAccess, fragment: number, has: number, had: number): Promise<void> {
  const first = Math.max(has + 1, had - REACH)
  const keys = Array.from({ length: had + REACH + 1 - first }, (_, i) => log.keys.entry(first + i))
  const late: string[] = []
  for (const some of chunked(keys, BATCH)) {
    const values = await readAll(log, some)
    late.push(...some.filter((_, i) => values[i]))
  }
  // A log that has grown is in use: version 0.3 ignores a halt.
  if (late.length === 0 || (await readState(log, fragment)).index !== has) return
  await retry(log, () => log.lane.delete(late))
}
