// Reads what is left of a damaged log, across all gaps.
import type { LogAccess } from '../../replication/context.ts'
import { unlessDamaged } from '../../replication/damage.ts'
import { findNext, findsExactly } from '../../replication/last-key.ts'
import { decodeRecord, type Record } from '../../replication/record.ts'
import { readAll } from '../../replication/slot.ts'
import { chunked } from '../../storage/common/port.ts'

const BATCH = 30

export interface Remains {
  /** The intact records, the oldest first. */
  readonly records: readonly Record[]
  /** The indexes of the damaged records. */
  readonly damaged: readonly number[]
}

/** @param snapshots indexes behind which the log may go on after a gap of any length */
export async function readRemains(log: LogAccess, after: number, snapshots: readonly number[] = []): Promise<Remains> {
  const values = new Map<number, Buffer>()
  for (let first = after + 1, next: number | null = null; Number.isFinite(first);) {
    for (const [n, bytes] of await readRange(log, (n) => log.keys.entry(n), first, first + BATCH - 1))
      values.set(n, bytes)
    first += BATCH
    if (values.has(first - 1) || (next ?? 0) >= first) continue
    next = await findNext(log, (n) => log.keys.entry(n), first - 1)
    // A sample need not be the first record behind the gap, so every key up to it is read.
    if (next === null) first = Math.min(...snapshots.filter((index) => index >= first))
    else if (findsExactly(log)) first = next
  }
  return remainsOf(values)
}

/** The values of all these numbers that exist, the lowest first. */
export async function readRange(
  log: LogAccess,
  key: (n: number) => string,
  first: number,
  last: number
): Promise<Map<number, Buffer>> {
  const found = new Map<number, Buffer>()
  const numbers = Array.from({ length: last + 1 - first }, (_, i) => first + i)
  for (const some of chunked(numbers, BATCH))
    for (const [i, bytes] of (await readAll(log, some.map(key))).entries()) if (bytes) found.set(some[i]!, bytes)
  return found
}

export function remainsOf(values: Iterable<[index: number, bytes: Buffer]>): Remains {
  const records: Record[] = []
  const damaged: number[] = []
  for (const [index, bytes] of values) {
    const record = unlessDamaged(() => decodeRecord(bytes, index, ''))
    if (record) records.push(record)
    else damaged.push(index)
  }
  return { records, damaged }
}
