// Looks transactions up in the history. It is written after the log, and under keys of its own, so it can still tell
// which transactions have ended in lost records.

import type { KnownTransaction } from '../../cluster/metadata/halt.ts'
import { isEnd } from '../../core/model/global-session.ts'
import { type Catalog, NOTHING } from '../../history/catalog.ts'
import { detailIn } from '../../history/lines.ts'
import type { Packer } from '../../history/packer.ts'
import { linesIn, Unreadable } from '../../history/segment.ts'
import { Segments } from '../../history/segments.ts'
import type { LogAccess } from '../../replication/context.ts'
import { GlobalStatus } from '../../wire/messages/codes.ts'
import { timeOf, XID_SLACK_MS } from '../../wire/xid.ts'

/** Call this before the log is read, so that a running leader cannot get the history ahead of it. */
export async function readCatalog(log: LogAccess, packer: Packer): Promise<Catalog> {
  const segments = new Segments(log, log.keys, packer)
  try {
    await segments.find()
    return segments.catalog
  } catch (error) {
    if (error instanceof Unreadable) return NOTHING
    throw error
  }
}

/** Returns those of the transactions that the history has, with their final status. Damaged segments are skipped. */
export async function endedInHistory(
  log: LogAccess,
  packer: Packer,
  { rows, upTo }: Catalog,
  xids: readonly string[]
): Promise<KnownTransaction[]> {
  const wanted = new Set(xids)
  const since = xids.reduce((earliest, xid) => Math.min(earliest, timeOf(xid)), Number.POSITIVE_INFINITY)
  const segments = new Segments(log, log.keys, packer)
  const ended: KnownTransaction[] = []
  for (const { n } of rows.filter(({ to }) => to >= since - XID_SLACK_MS)) {
    const [bytes = null] = await segments.read([n])
    for (const line of String((await linesIn(bytes, packer)) ?? '').split('\n')) {
      if (line === '') continue
      const { xid, status: name } = detailIn(line)
      const status = GlobalStatus[name as keyof typeof GlobalStatus]
      if (wanted.has(xid) && isEnd(status)) ended.push([xid, upTo, status])
    }
  }
  return ended
}
