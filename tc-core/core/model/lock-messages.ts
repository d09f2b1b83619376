// Messages between fragments about row locks. The owner is the fragment of a transaction, a home the fragment that
// guards a row.
// Messages may be lost, late, repeated or out of order. Each stays true, or has fields that tell that it is outdated.

import { Reader, type Writer } from '../../base/bytes.ts'
import { bool8, type Field, i32, i64, list, OWN_DIALECT, str32, text16, u8, u16, u53 } from '../../base/fields.ts'
import { type MessageOf, Registry, readFields, schema, skipFields, writeFields } from '../../base/schema.ts'

/**
 * A home that a branch has asked, and how many rows of its lock key belong to it. While a table moves, a row has two
 * homes but is in the lock key only once. Then its other home has a further share with 0 rows.
 */
export interface Share {
  readonly home: number
  readonly rows: number
}

const ShareFields = schema(0, 'share', { home: u16, rows: i32 })

export const share: Field<Share> = {
  initial: { home: 0, rows: 0 },
  read(r, d) {
    const { home, rows } = readFields(ShareFields, r, d)
    return { home, rows }
  },
  write: (w, value, d) => writeFields(ShareFields, w, value as never, d),
  skip: (r) => skipFields(ShareFields, r)
}

/**
 * Identifies the question that an answer belongs to, and the leader that asked. Answers to older questions are ignored.
 */
const question = { term: u53, round: u53 }

/** The version of the layout by which the homes were chosen. */
const layout = u53

/** Owner to home: lock these rows for the branch, all or none. Without rows: only confirm what the branch has. */
export const LockRows = schema(1, 'lockRows', {
  ...question,
  xid: text16,
  branchId: i64,
  resourceId: text16,
  lockKey: str32,
  layout,
  /** If a row is locked, the home may let the branch wait for it. */
  mayWait: bool8
})

/**
 * Home to owner: the rows are locked, and the log has that. Or, if they are not: the first conflicting row, its holder,
 * and whether the holder rolls back.
 */
export const LockResult = schema(2, 'lockResult', {
  ...question,
  locked: bool8,
  row: str32,
  holder: text16,
  holderBranchId: i64,
  rollbacking: bool8
})

/** Owner to home: these branches do not need their rows any more. */
export const UnlockRows = schema(3, 'unlockRows', { xid: text16, branchIds: list(i64) })

/** Home to owner: these branches have no rows here, and the log has that. */
export const RowsFreed = schema(4, 'rowsFreed', { xid: text16, branchIds: list(i64) })

/** Owner to home: the transaction rolls back. Requests that must not wait for it fail at once. */
export const Rollbacking = schema(5, 'rollbacking', { xid: text16 })

/** Home to owner: does the branch still need the rows that it has here? */
export const BranchNeeded = schema(6, 'branchNeeded', { xid: text16, branchId: i64 })

/** Owner to home. A `no` is final, because branch ids are never used again. */
export const BranchNeededResult = schema(7, 'branchNeededResult', {
  xid: text16,
  branchId: i64,
  needed: bool8,
  rollbacking: bool8
})

/** Owner to home: could the transaction lock these rows? */
export const LockQuery = schema(8, 'lockQuery', {
  ...question,
  xid: text16,
  resourceId: text16,
  lockKey: str32,
  layout
})

export const LockQueryResult = schema(9, 'lockQueryResult', { ...question, lockable: bool8 })

/**
 * Home to owner: which status does the transaction have? An operator wants to release one of its rows. Before the owner
 * answers, it notes `action`, `by` and `reason`, which are empty if only a plan is wanted.
 */
export const StatusQuery = schema(10, 'statusQuery', {
  ...question,
  xid: text16,
  action: str32,
  by: str32,
  reason: str32
})

/** Owner to home. The status is 0 if the transaction is not known. */
export const StatusQueryResult = schema(11, 'statusQueryResult', { ...question, status: u8 })

/**
 * Home to owner, instead of an answer: the homes have to be chosen again, by a newer layout. The branch has no rows
 * here.
 */
export const LayoutOutdated = schema(12, 'layoutOutdated', question)

/** A home to itself: it has no lock from before this move any more. The message is held back until the log has that. */
export const Drained = schema(13, 'drained', { version: u53 })

export const homeMessages = new Registry([
  LockRows,
  LockResult,
  UnlockRows,
  RowsFreed,
  Rollbacking,
  BranchNeeded,
  BranchNeededResult,
  LockQuery,
  LockQueryResult,
  StatusQuery,
  StatusQueryResult,
  LayoutOutdated,
  Drained
])

export type HomeMessage = MessageOf<(typeof homeMessages.schemas)[number]>

export function writeHomeMessage(w: Writer, message: HomeMessage): void {
  w.u8(message.type)
  writeFields(homeMessages.find(message.type)!, w, message, OWN_DIALECT)
}

/** Reads a message. Returns null if a newer version added this kind: that is as if the message were lost. */
export function readHomeMessage(bytes: Buffer): HomeMessage | null {
  const r = new Reader(bytes)
  const t = homeMessages.find(r.u8())
  return t ? (readFields(t, r, OWN_DIALECT) as HomeMessage) : null
}
