// The parameters of Seata's console. They are in the query string, even for PUT and DELETE.
import type { Static } from 'typebox'

/** The largest Java `Integer`, which is the type of the page numbers and the status in Seata. */
const MAX_INTEGER = 2 ** 31 - 1
/** A larger page size is reduced to this one. The answer tells the caller which size was used. */
export const MAX_PAGE_SIZE = 200

const text = { type: 'string' } as const
const integer = (minimum: number, maximum: number, more = {}) => ({
  type: 'integer' as const,
  minimum,
  maximum,
  ...more
})
/** Unix ms. */
const time = integer(0, Number.MAX_SAFE_INTEGER)
const list = {
  pageNum: integer(1, MAX_INTEGER, { default: 1 }),
  pageSize: integer(1, MAX_INTEGER, { default: 10 }),
  timeStart: time,
  timeEnd: time,
  xid: text
}

/** A schema for a query. Defaults are filled in before `required` is checked. */
function query<Properties, const Required extends string[]>(properties: Properties, ...required: Required) {
  return { querystring: { type: 'object' as const, required, properties } }
}

export const SESSION_QUERY = query(
  {
    ...list,
    applicationId: text,
    transactionName: text,
    vgroup: text,
    status: integer(0, MAX_INTEGER),
    withBranch: { type: 'boolean', default: false } as const
  },
  'pageNum',
  'pageSize',
  'withBranch'
)
const row = { branchId: text, tableName: text, pk: text, resourceId: text }
export const LOCK_QUERY = query({ ...list, ...row, transactionId: text }, 'pageNum', 'pageSize')
export const TRANSACTION = query({ xid: text }, 'xid')
export const BRANCH = query({ xid: text, branchId: text }, 'xid', 'branchId')
export const ROW = query({ xid: text, ...row }, 'xid', 'branchId', 'tableName', 'pk', 'resourceId')

export type SessionQuery = Static<typeof SESSION_QUERY.querystring>
export type LockQuery = Static<typeof LOCK_QUERY.querystring>
export type TransactionQuery = Static<typeof TRANSACTION.querystring>
export type BranchQuery = Static<typeof BRANCH.querystring>
export type RowQuery = Static<typeof ROW.querystring>

/** Seata's page sends cleared fields as empty texts, and an XID is often pasted with a space or a line break. */
export function withoutBlanks(values: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const given = Object.entries(values).filter(([, value]) => typeof value !== 'string' || value.trim() !== '')
  return Object.fromEntries(
    given.map(([name, value]) => [name, name === 'xid' && typeof value === 'string' ? value.trim() : value])
  )
}

/** Seata's page has a precision of seconds, so the range includes the whole second at each end. */
export function rangeOf({ timeStart, timeEnd }: SessionQuery | LockQuery): {
  readonly from?: number
  readonly to?: number
} {
  const second = (ms: number) => Math.floor(ms / 1_000) * 1_000
  return {
    ...(timeStart !== undefined && { from: second(timeStart) }),
    ...(timeEnd !== undefined && { to: second(timeEnd) + 1_000 })
  }
}
