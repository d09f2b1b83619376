// Notices a loss that a late write has hidden. The first attempt of a write that was retried may still be on its way, and bring the anchor back into a
// store that has lost it, unless the store checks anchors in the same step as it writes. So the values before the anchor are checked too.

import { ANY_VALUE, confirmAnchor, explainMissing, lastChunkAnchor } from './anchor.ts'
import type { LogAccess, LogContext } from './context.ts'
import { confirmSnapshot } from './known-snapshot.ts'
import { acceptsLateCopies } from './loss-proof.ts'
import { keeps } from './rules.ts'
import { readAll, retry } from './slot.ts'

/** To hide a loss, each of so many records would need a late write. */
const TAIL_RECORDS = 6

/** Checks the last records of a fragment's log. If there are few since its snapshot, it checks that too. */
export async function confirmTail(log: LogContext): Promise<void> {
  if (!keeps(log, 'anchored') || !acceptsLateCopies(log)) return
  const { index, snapshot, chunks } = log.position
  if (snapshot > 0 && index - snapshot < TAIL_RECORDS) {
    const chunk = chunks > 0 ? lastChunkAnchor(log.keys, snapshot, chunks) : undefined
    await retry(log, () => confirmSnapshot(log))
    await retry(log, () => confirmAnchor(log, chunk))
  }
  await confirmRecords(log, index, snapshot)
}

/** Checks the last records up to `index`, as far as they come after `trimmed`. */
export async function confirmRecords(log: LogAccess, index: number, trimmed = 0): Promise<void> {
  const length = Math.min(TAIL_RECORDS, index - trimmed)
  if (length < 2 || !acceptsLateCopies(log)) return
  const names = Array.from({ length }, (_, back) => log.keys.entry(index - back))
  for (;;) {
    const back = (await readAll(log, names)).indexOf(null)
    if (back < 0) return
    // If it is there after all, the read was stale, or a late write has just brought it back.
    if (await explainMissing(log, { key: names[back]!, prefix: ANY_VALUE, trimmedAt: index - back })) return
  }
}
