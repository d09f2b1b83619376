// What a restore adds to the data of a backup, because the coordinator may have worked on after it.

import { Writer } from '../base/bytes.ts'
import { HoldChanged, writeEffect } from '../core/model/effects.ts'
import { ORDINARY, withSegment } from '../history/catalog.ts'
import { withOmissions } from '../history/omissions.ts'
import type { Packer } from '../history/packer.ts'
import { Segments } from '../history/segments.ts'
import type { Period } from '../operator/periods.ts'
import type { LogAccess } from '../replication/context.ts'
import type { Keys } from '../replication/keys.ts'
import { decodeRecord, encodeRecord, type Header, RecordKind } from '../replication/record.ts'
import { writeSlot } from '../replication/slot.ts'
import { manifestAt } from '../replication/snapshots.ts'

const NOTHING = Buffer.alloc(0)

/** The last record of a log, which may be part of its snapshot. */
export type LogEnd = Pick<Header, 'index' | 'term'>
export const EMPTY_LOG: LogEnd = { index: 0, term: 0 }

/** The end of a log after one more value of a backup, which has at most one snapshot, and then its records in order. */
export function endAfter(end: LogEnd, keys: Keys, key: string, value: Buffer): LogEnd {
  if (key === keys.manifest(1)) return manifestAt(keys, 1, value)
  const index = end.index + 1
  return key === keys.entry(index) ? { index, term: decodeRecord(value, index, key).term } : end
}

/**
 * Appends the hold to the log of a fragment, in a term of its own. An interrupted restore may have written the same
 * records before. Resolves with false if other records are there.
 * @param since the time of the backup (Unix ms)
 */
export async function putOnHold(access: LogAccess, end: LogEnd, since: number): Promise<boolean> {
  const effects = new Writer(64)
  writeEffect(effects, { type: HoldChanged.code, xid: '', isOn: true, since })
  const append = async (kind: number, index: number, payload: Buffer) => {
    const record = encodeRecord({ kind, index, term: end.term + 1, writer: 0n, node: '', payload })
    return (await writeSlot(access, access.keys.entry(index), record)).kind === 'written'
  }
  return (
    (await append(RecordKind.Lead, end.index + 1, NOTHING)) && append(RecordKind.Data, end.index + 2, effects.written)
  )
}

/**
 * Notes in the history of a fragment that transactions are missing.
 * @param period without `from`, it begins with the newest segment, because all later ones may be lost
 */
export async function noteUnknownPeriod(
  access: LogAccess,
  packer: Packer,
  period: Pick<Period, 'kind' | 'to'> & { readonly from?: number }
): Promise<void> {
  const segments = new Segments(access, access.keys, packer)
  await segments.find()
  const { kind, to, from = Math.min(to, segments.catalog.rows.at(-1)?.from ?? 0) } = period
  const lines = await packer.pack(NOTHING)
  const row = {
    kind: ORDINARY,
    level: 0,
    count: 0,
    from: from || to,
    to: from || to,
    bytes: lines.length,
    unpacked: 0
  } as const
  const limits = { bytes: [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY], since: 0 } as const
  const add = () =>
    segments.add(lines, (catalog, n) => {
      const next = withSegment(catalog, { ...row, n, isTight: true, notesOmissions: true }, [], limits)
      return withOmissions(next, [{ kind, from, to }], 0)
    })
  while (!(await add()));
}
