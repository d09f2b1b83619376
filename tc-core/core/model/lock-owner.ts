// A transaction that owns rows, and what each of its branches holds.
import type { Row } from './lock-key.ts'

/** The rows that one branch locked. */
export interface Holding {
  readonly owner: Owner
  readonly branchId: bigint
  readonly resourceId: string
  rows: readonly Row[]
  /**
   * Leader's note: when the branch locked the rows (Unix ms). Once the home has asked whether they are still needed, it
   * is the negated time of the last question.
   */
  checkedAt: number
  /** The branch has released its rows. */
  isOver: boolean
}

/** A global transaction that owns rows. */
export interface Owner {
  readonly xid: string
  /** The fragment of the transaction. */
  readonly fragment: number
  /** Sorted by branch id, because there may be thousands. */
  holdings: Holding[]
  /**
   * The transaction rolls back, so requests that must not wait for it fail at once. For another fragment's transaction
   * this is a leader's note, not state.
   */
  rollbacking: boolean
  /** Position in the order of first locks, for the snapshot. */
  readonly sequence: number
  /** The owner has not been used since the last round of packing; see packed/packed-map.ts. */
  isIdle: boolean
}
