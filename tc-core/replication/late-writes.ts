// The rule `late-copy`. When a write is retried, its first attempt may still be on its way. If the store then goes back
// in time, that copy can bring the value back without the values before it. So a retried value proves nothing about
// earlier ones, and these are checked too, back to one that was written at the first attempt.
import { ANY_VALUE, confirmAnchor, explainMissing, lastChunkAnchor } from './anchor.ts'
import { type LogAccess, type LogContext, MAX_BATCH } from './context.ts'
import { confirmSnapshot } from './known-snapshot.ts'
import { acceptsLateCopies, mayGoBack } from './loss-proof.ts'
import { keeps } from './rules.ts'
import { readAll, retry } from './slot.ts'

/**
 * How many of another writer's last records count as retried. Only that writer knows, so this is as many as one read
 * can check. A hole among them stops the log instead of being repaired, so an embedded store, in which only damage can
 * make one, gets a short check.
 */
export const assumedRetried = (log: LogAccess): number => (mayGoBack(log) ? MAX_BATCH : 5)

/**
 * Checks the end of a fragment's log, and its snapshot if that end reaches back to it.
 * @param retried how many of the last records may have a copy on its way
 */
export async function confirmTail(log: LogContext, retried = assumedRetried(log)): Promise<void> {
  if (!needsChecks(log)) return
  const { index, snapshot } = log.position
  if (snapshot > 0 && index - retried <= snapshot) {
    await retry(log, () => confirmSnapshot(log))
    await confirmChunks(log)
  }
  await confirmRecords(log, index, retried, snapshot)
}

/** Checks that the newest manifest has not come back without the chunks of its snapshot. */
export async function confirmChunks(log: LogContext): Promise<void> {
  const { snapshot, chunks } = log.position
  if (chunks > 0 && needsChecks(log))
    await retry(log, () => confirmAnchor(log, lastChunkAnchor(log.keys, snapshot, chunks)))
}

const needsChecks = (log: LogContext) => acceptsLateCopies(log) && keeps(log, 'anchored') && keeps(log, 'late-copy')

/** Checks the `retried` last records up to `index`, and the one before them, as far as they come after `trimmed`. */
export async function confirmRecords(
  log: LogAccess,
  index: number,
  retried = assumedRetried(log),
  trimmed = 0
): Promise<void> {
  const first = Math.max(index - retried, trimmed + 1)
  if (first >= index || !acceptsLateCopies(log)) return
  // The middle of a very long run of retried records is left out, so that the check stays one read while a store keeps
  // failing.
  const newest = Array.from({ length: Math.min(index - first, MAX_BATCH) }, (_, back) => index - back)
  const indexes = [...newest, first]
  const names = indexes.map((one) => log.keys.entry(one))
  for (;;) {
    const at = (await readAll(log, names)).indexOf(null)
    if (at < 0) return
    // If the record is there after all, the read was stale, or a late copy has just brought it back.
    if (await explainMissing(log, { key: names[at]!, prefix: ANY_VALUE, trimmedAt: indexes[at]! })) return
  }
}
