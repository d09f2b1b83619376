// The lead records with which the newest terms begin. They reveal a fork: the store has lost records, and others were
// written in their place.

import type { LogContext, Position } from './context.ts'
import { unlessDamaged } from './damage.ts'
import type { LogEnd } from './log-end.ts'
import { decodeRecord, type Header, RecordKind } from './record.ts'
import { readAll } from './slot.ts'
import { readIndexes, writeIndexes } from './snapshots.ts'

/** A node that has missed more changes of leader cannot notice a fork. */
const MAX_TERMS = 30

export function beginTerm(position: Position, { kind, index, term, writer }: Header): void {
  position.term = term
  position.terms = [...position.terms, { kind, index, term, writer }].slice(-MAX_TERMS)
}

export function endOf({ index, term, terms }: Position): LogEnd {
  return { index, term, writer: terms.find((lead) => lead.term === term)?.writer }
}

/**
 * Whether `other` disagrees on where a term begins, or on its leader. Unlike a missing record, this proves a loss even
 * where reads may be stale.
 */
export function isForked({ terms }: Pick<Position, 'terms'>, other: LogEnd): boolean {
  if (other.index === 0 || other.term === 0) return false
  return terms.some(({ index, term, writer }) =>
    other.term === term
      ? other.index < index || (other.writer ?? writer) !== writer
      : other.term < term && other.index >= index
  )
}

/**
 * Stores the indexes of the newest lead records, for replicas that load the next snapshot instead of reading its
 * records.
 */
export function saveTerms(log: LogContext): Promise<void> {
  const indexes = log.position.terms.map(({ index }) => index)
  return writeIndexes(log, log.keys.terms, indexes)
}

/**
 * The terms up to a snapshot. The stored list may be outdated or from a lost history, so only the records that it
 * points to count.
 */
export async function loadTerms(log: LogContext, snapshot: number): Promise<Header[]> {
  const indexes = (await readIndexes(log, log.keys.terms)).filter((index) => index <= snapshot)
  const names = indexes.map((index) => log.keys.entry(index))
  const records = await readAll(log, names)
  return indexes.flatMap((index, i) => leadIn(records[i], index) ?? [])
}

/** A damaged record is no reason to stop, because the snapshot covers it. */
function leadIn(bytes: Buffer | null | undefined, index: number): Header | null {
  const record = bytes && unlessDamaged(() => decodeRecord(bytes, index, ''))
  return record?.kind === RecordKind.Lead ? record : null
}
