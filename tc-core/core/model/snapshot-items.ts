// How a snapshot contains one session or one lock owner. Packed ones are kept in the same form.

import type { Reader, Writer } from '../../base/bytes.ts'
import { OWN_DIALECT } from '../../base/fields.ts'
import { CHUNK_BYTES } from '../../base/limits.ts'
import { readFields, writeFields } from '../../base/schema.ts'
import { SessionNoted } from './effects.ts'
import { type BeginFields, branchOf, Session } from './global-session.ts'
import type { Row } from './lock-key.ts'
import type { Owner } from './lock-owner.ts'
import {
  BranchFields,
  DebtFields,
  HoldingFields,
  MAX_HOLDINGS,
  OwnerFields,
  Part,
  RowFields,
  SessionFields
} from './snapshot-format.ts'
import type { StringPool } from './string-pool.ts'

/** The fields of a session that a snapshot needs. */
export type SessionImage = BeginFields &
  Pick<Session, 'status' | 'origin' | 'branches' | 'debts' | 'logged' | 'sequence'>

/** The fields of an owner that a snapshot needs. */
export type OwnerImage = Pick<Owner, 'xid' | 'fragment' | 'holdings' | 'rollbacking' | 'sequence'>

/** Writes a session, and yields after each chunk if it is large. */
export function* writeSession(w: Writer, session: SessionImage, chunkBytes = CHUNK_BYTES): Generator<void> {
  const { branches, debts, logged } = session
  const isLarge = sessionSize(session, chunkBytes) > chunkBytes
  w.u8(Part.Session)
  writeFields(SessionFields, w, session as never, OWN_DIALECT)
  w.i32(branches.length)
  for (const branch of branches) {
    writeFields(BranchFields, w, branch as never, OWN_DIALECT)
    if (isLarge && w.pos >= chunkBytes) yield
  }
  w.i32(debts.length)
  for (const debt of debts) {
    writeFields(DebtFields, w, debt as never, OWN_DIALECT)
    if (isLarge && w.pos >= chunkBytes) yield
  }
  for (const note of logged) {
    w.u8(Part.Note)
    writeFields(SessionNoted, w, note, OWN_DIALECT)
  }
}

/** Reads a session without debts and notes. The reader is at its beginning. */
export function readSession(r: Reader, sequence: number, texts: StringPool): Session {
  r.u8()
  const fields = readFields(SessionFields, r, OWN_DIALECT)
  const session = new Session(fields, sequence, texts)
  session.status = fields.status
  session.origin = fields.origin
  for (let left = r.i32(); left > 0; left--) {
    const branch = readFields(BranchFields, r, OWN_DIALECT)
    session.add(branchOf(branch, branch.status, texts))
  }
  return session
}

/** @param isOwn the transaction belongs to the fragment whose snapshot it is */
export function* writeOwner(w: Writer, owner: OwnerImage, isOwn: boolean, chunkBytes = CHUNK_BYTES): Generator<void> {
  const { xid, fragment, holdings } = owner
  const isLarge = ownerSize(owner, chunkBytes) > chunkBytes
  // For another fragment's transaction this is a leader's note, not state.
  const rollbacking = isOwn && owner.rollbacking ? 1 : 0
  for (const [i, { branchId, resourceId, rows }] of holdings.entries()) {
    if (i % MAX_HOLDINGS === 0) {
      w.u8(Part.Owner)
      const head = { xid, fragment, rollbacking, holdings: Math.min(holdings.length - i, MAX_HOLDINGS) }
      writeFields(OwnerFields, w, head as never, OWN_DIALECT)
    }
    writeFields(HoldingFields, w, { branchId, resourceId, rows: rows.length } as never, OWN_DIALECT)
    for (const row of rows) {
      writeFields(RowFields, w, row as never, OWN_DIALECT)
      if (isLarge && w.pos >= chunkBytes) yield
    }
  }
}

/** Reads an owner of one part. The reader is at its beginning. */
export function readOwner(r: Reader, sequence: number, texts: StringPool): Owner {
  r.u8()
  const { xid, fragment, rollbacking, holdings: count } = readFields(OwnerFields, r, OWN_DIALECT)
  const owner: Owner = {
    xid,
    fragment,
    holdings: [],
    rollbacking: rollbacking === 1,
    sequence,
    isIdle: false
  }
  owner.holdings = Array.from({ length: count }, () => {
    const { branchId, resourceId, rows } = readFields(HoldingFields, r, OWN_DIALECT)
    const readRow = (): Row => {
      const { table, pk } = readFields(RowFields, r, OWN_DIALECT)
      return { table: texts.intern(table), pk }
    }
    return {
      owner,
      branchId,
      resourceId: texts.intern(resourceId),
      rows: Array.from({ length: rows }, readRow),
      checkedAt: 0,
      isOver: false
    }
  })
  return owner
}

/** Estimates the size in bytes. Stops counting above `enough`, so that it takes no longer than that. */
export function sessionSize({ branches, debts }: SessionImage, enough: number): number {
  let size = debts.length * 10
  for (const { lockKey, applicationData } of branches) {
    if (size > enough) break
    size += 100 + lockKey.length + applicationData.length
  }
  return size
}

export function ownerSize({ holdings }: OwnerImage, enough: number): number {
  let size = 0
  for (const { rows } of holdings) {
    if (size > enough) break
    size += 50 + rows.length * 20
  }
  return size
}
