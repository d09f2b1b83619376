// Reads what is left of a damaged log, across all gaps.
import type { LogAccess } from '../../replication/context.ts'
import { unlessDamaged } from '../../replication/damage.ts'
import { findNext, findsExactly } from '../../replication/last-key.ts'
import { decodeRecord, type Record } from '../../replication/record.ts'
import { readAll } from '../../replication/slot.ts'

const BATCH = 30

export interface Remains {
  /** The intact records, the oldest first. */
  readonly records: readonly Record[]
  /** The indexes of the others. */
  readonly damaged: readonly number[]
}

/** @param snapshots indexes behind which the log may go on after a gap of any length */
export async function readRemains(log: LogAccess, after: number, snapshots: readonly number[] = []): Promise<Remains> {
  const records: Record[] = []
  const damaged: number[] = []
  for (let first = after + 1, next: number | null = null; Number.isFinite(first); ) {
    const values = await readAll(
      log,
      Array.from({ length: BATCH }, (_, i) => log.keys.entry(first + i))
    )
    for (const [i, bytes] of values.entries()) {
      const record = bytes && unlessDamaged(() => decodeRecord(bytes, first + i, ''))
      if (record) records.push(record)
      else if (bytes) damaged.push(first + i)
    }
    first += BATCH
    if (values.at(-1) || (next ?? 0) >= first) continue
    next = await findNext(log, (n) => log.keys.entry(n), first - 1)
    // A sample need not be the first record behind the gap, so every key up to it is read.
    if (next === null) first = Math.min(...snapshots.filter((index) => index >= first))
    else if (findsExactly(log)) first = next
  }
  return { records, damaged }
}
