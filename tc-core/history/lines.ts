// A transaction as a line of JSON, without what is empty: most fields of most transactions are.
import { withDuration } from '../operator/duration.ts'
import { wasGivenUp } from '../operator/given-up.ts'
import { withLosses } from '../operator/lost-details.ts'
import type { BranchDetail, TransactionDetail } from '../operator/operator.ts'
import { isShortened } from '../operator/text-search.ts'
import { isUnconfirmedNote } from '../operator/unconfirmed.ts'

/** Fields that are left out if they have this value, and get it again when the line is read. */
const EMPTY_TRANSACTION = {
  group: '',
  name: '',
  stage: 'ended',
  cause: null,
  branches: 0,
  attempts: 0,
  trouble: '',
  trace: '',
  branchList: [],
  events: [],
  nextAttempt: null,
  missing: [],
  actions: []
} as const
const EMPTY_BRANCH = {
  rows: [],
  rowCount: 0,
  applicationData: '',
  done: false,
  calls: 0,
  called: false,
  lastAnswer: null
}

/** The most characters in a line. A longer one is shortened. */
export const MAX_LINE = 256 * 1024
/** What remains of a shortened line. */
const FEW_BRANCHES = 40
const FEW_ROWS = 10
const FEW_EVENTS = 100

export function lineOf(detail: TransactionDetail, onShortened?: () => void): string {
  const line = write(detail)
  if (line.length > MAX_LINE || isShortened(detail)) onShortened?.()
  if (line.length <= MAX_LINE) return line
  const { branchList, events } = detail
  const few = (branch: BranchDetail) => ({ ...branch, rows: branch.rows.slice(0, FEW_ROWS), applicationData: '' })
  return write({ ...detail, branchList: branchList.slice(0, FEW_BRANCHES).map(few), events: events.slice(-FEW_EVENTS) })
}

function write(detail: TransactionDetail): string {
  const branchList = detail.branchList.map((branch) => without({ ...branch }, EMPTY_BRANCH))
  // The duration follows from the events.
  return JSON.stringify(without({ ...detail, branchList, duration: undefined }, EMPTY_TRANSACTION))
}

/**
 * Sets the empty fields of `copy` to undefined, which JSON leaves out. Unlike deleting them, this keeps the object's
 * shape, and saves half of the time.
 */
function without(copy: Record<string, unknown>, empty: Readonly<Record<string, unknown>>): object {
  for (const name in empty) {
    const field = copy[name]
    if (field === empty[name] || (Array.isArray(field) && field.length === 0)) copy[name] = undefined
  }
  return copy
}

export function detailIn(line: string): TransactionDetail {
  const detail = { ...EMPTY_TRANSACTION, ...JSON.parse(line) } as TransactionDetail
  const branchList = detail.branchList.map((branch) => ({ ...EMPTY_BRANCH, ...branch }))
  // Lines of earlier releases have only the events.
  const marks = {
    ...(wasGivenUp(detail.events) && { givenUp: true }),
    ...(detail.events.some(isUnconfirmedNote) && { unconfirmed: true })
  }
  return withDuration(withLosses({ ...detail, branchList, ...marks }))
}
