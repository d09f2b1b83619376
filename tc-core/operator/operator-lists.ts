// The order and the length of the lists that operators get. Leaders, the history and gateways share them, so that no
// page leaves out a transaction.
import type { Cursor, LockDetail, Timeline, TransactionDetail, TransactionSummary } from './operator.ts'

/**
 * Items of one answer, whatever limit was asked for: with the longest texts, they still fit into one frame of a link.
 */
export const MAX_ITEMS = 500
/** Up to this size, a page knows whether it is the last, because it can ask for one item more. */
export const EXACT_PAGE = MAX_ITEMS - 1

/** The most transactions that are remembered as waiting for a row. */
export const MAX_WAITING = 10

/** The newest first. The XID decides between transactions of the same millisecond. */
export function compareNewest(a: Cursor, b: Cursor): number {
  return b.begun - a.begun || (a.xid < b.xid ? 1 : a.xid > b.xid ? -1 : 0)
}

/** The rows that others wait for come first, and then those with the most refusals. */
export function compareContention(a: LockDetail, b: LockDetail): number {
  return Math.sign(b.waiting.length) - Math.sign(a.waiting.length) || (b.refusals ?? 0) - (a.refusals ?? 0)
}

/** A list continues with all transactions that began at this time or earlier. */
export const cursorAt = (begun: number): Cursor => ({ begun, xid: '\uffff' })

export function summaryIn(detail: TransactionDetail): TransactionSummary {
  const { trace, branchList, events, nextAttempt, missing, actions, onHold, ...summary } = detail
  return summary
}

const MAX_TIMELINE_BRANCHES = 16
const MAX_TIMELINE_EVENTS = 48

export function timelineIn(detail: TransactionDetail): Timeline {
  const { branchList, events } = detail
  if (branchList.length > MAX_TIMELINE_BRANCHES || events.length > MAX_TIMELINE_EVENTS) return summaryIn(detail)
  const bare = branchList.map((branch) => ({ ...branch, rows: [], applicationData: '', lastAnswer: null }))
  return { ...summaryIn(detail), branchList: bare, events }
}

/** Whether a name fits a filter's text: as a part, or with `exact` as a whole. Without a text, every name fits. */
export function nameFits(name: string, wanted: string | undefined, exact: boolean | undefined): boolean {
  return wanted === undefined || (exact ? name === wanted : name.includes(wanted))
}
