// What transactions take on the heap, estimated from their contents. The estimates are the same on every replica and do
// not depend on the garbage collector. They should be a little too high, never too low: `npm run bench:footprint`
// compares them with the real heap.
import type { Branch, Session } from './global-session.ts'
import { parseLockKey } from './lock-key.ts'
import type { Holding, Owner } from './lock-owner.ts'
import { locksRows } from './modes.ts'

/** Bytes of each object with its entries in maps and timers, without its texts. */
export const SESSION_BYTES = 380
export const BRANCH_BYTES = 220
export const OWNER_BYTES = 170
/** Includes the map of its resource: no other transaction may use that resource. */
export const HOLDING_BYTES = 250
/** The map of a table, which may have only this row. */
export const TABLE_BYTES = 150
export const ROW_BYTES = 180

/** What a leader adds while phase two does not succeed: the pass or the backoff, the calls, and the notes for people. */
export function phaseTwoBytes(sessions: number, branches: number): number {
  return 450 * sessions + 420 * branches
}

const WIDE = /[\u0100-\uffff]/

/** V8 keeps a text with two bytes per character if any of its characters is not in Latin-1. */
export function textBytes(text: string): number {
  return WIDE.test(text) ? 2 * text.length : text.length
}

/** Like `textBytes`, for a text that is still encoded as UTF-8. */
export function storedTextBytes(bytes: Buffer, start: number, end: number): number {
  let ascii = start
  while (ascii < end && bytes[ascii]! < 0x80) ascii++
  return ascii === end ? end - start : textBytes(bytes.toString('utf8', start, end))
}

export function sessionBytes(session: Session, branches: readonly Branch[] = session.branches): number {
  const { xid, applicationId, transactionServiceGroup, transactionName } = session
  let bytes = SESSION_BYTES + textBytes(xid) + textBytes(transactionName) + textBytes(session.origin)
  bytes += textBytes(applicationId) + textBytes(transactionServiceGroup)
  for (const branch of branches) bytes += branchBytes(branch)
  return bytes
}

/** What a decided transaction keeps in memory with these branches. A rollback also keeps its rows, at any home. */
export function heldBytes(session: Session, branches: readonly Branch[] = session.branches): number {
  let bytes = sessionBytes(session, branches) + phaseTwoBytes(1, branches.length)
  if (!session.isRollback) return bytes
  for (const { branchType, resourceId, lockKey } of branches)
    if (locksRows(branchType)) bytes += OWNER_BYTES + holdingBytes({ resourceId, rows: parseLockKey(lockKey) })
  return bytes
}

export function branchBytes(branch: Pick<Branch, 'resourceId' | 'clientId' | 'lockKey' | 'applicationData'>): number {
  const { resourceId, clientId, lockKey, applicationData } = branch
  return BRANCH_BYTES + textBytes(resourceId) + textBytes(clientId) + textBytes(lockKey) + textBytes(applicationData)
}

export function ownerBytes({ xid, holdings }: Owner): number {
  let bytes = OWNER_BYTES + textBytes(xid)
  for (const holding of holdings) bytes += holdingBytes(holding)
  return bytes
}

export function holdingBytes({ resourceId, rows }: Pick<Holding, 'resourceId' | 'rows'>): number {
  let bytes = HOLDING_BYTES + textBytes(resourceId)
  let previous: string | null = null
  for (const { table, pk } of rows) {
    if (table !== previous) bytes += TABLE_BYTES + textBytes(table)
    previous = table
    bytes += ROW_BYTES + textBytes(pk)
  }
  return bytes
}
