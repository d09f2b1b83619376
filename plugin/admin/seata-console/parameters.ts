// The parameters of Seata's console. They are in the query, also those of PUT and DELETE.

/** Java reads these as Integer and Long. */
const MAX_INTEGER = 2 ** 31 - 1
/** More cannot be shown at once; callers see in the answer how many there are. */
export const MAX_PAGE_SIZE = 200

const text = { type: 'string' } as const
const integer = (minimum: number, maximum: number, more = {}) => ({ type: 'integer', minimum, maximum, ...more })
const time = integer(0, Number.MAX_SAFE_INTEGER)
const pages = {
  pageNum: integer(1, MAX_INTEGER, { default: 1 }),
  pageSize: integer(1, MAX_INTEGER, { default: 10 }),
  timeStart: time,
  timeEnd: time
}

const query = (properties: object, ...required: string[]) => ({ querystring: { type: 'object', required, properties } })

export const SESSION_QUERY = query({
  ...pages,
  xid: text,
  applicationId: text,
  transactionName: text,
  vgroup: text,
  status: integer(0, MAX_INTEGER),
  withBranch: { type: 'boolean', default: false }
})

export const LOCK_QUERY = query({
  ...pages,
  xid: text,
  tableName: text,
  transactionId: text,
  branchId: text,
  pk: text,
  resourceId: text
})

export const TRANSACTION = query({ xid: text }, 'xid')
export const BRANCH = query({ xid: text, branchId: text }, 'xid', 'branchId')
export const ROW = query(
  { xid: text, branchId: text, tableName: text, pk: text, resourceId: text },
  ...['xid', 'branchId', 'tableName', 'pk', 'resourceId']
)

interface ListQuery {
  readonly pageNum: number
  readonly pageSize: number
  /** Unix ms. */
  readonly timeStart?: number
  readonly timeEnd?: number
}

export interface SessionQuery extends ListQuery {
  readonly xid?: string
  readonly applicationId?: string
  readonly transactionName?: string
  readonly vgroup?: string
  readonly status?: number
  readonly withBranch: boolean
}

export interface LockQuery extends ListQuery {
  readonly xid?: string
  readonly tableName?: string
  readonly transactionId?: string
  readonly branchId?: string
  readonly pk?: string
  readonly resourceId?: string
}

export interface TransactionQuery {
  readonly xid: string
}

export interface BranchQuery extends TransactionQuery {
  readonly branchId: string
}

export interface RowQuery extends BranchQuery {
  readonly tableName: string
  readonly pk: string
  readonly resourceId: string
}

/** Seata's page sends cleared fields as empty texts, and an XID is often pasted with a space or a line break. */
export function withoutBlanks(values: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const given = Object.entries(values).filter(([, value]) => typeof value !== 'string' || value.trim() !== '')
  return Object.fromEntries(
    given.map(([name, value]) => [name, name === 'xid' && typeof value === 'string' ? value.trim() : value])
  )
}

/** The page knows seconds only, so both ends belong to the range with their whole second. */
export function rangeOf({ timeStart, timeEnd }: ListQuery): { readonly from?: number; readonly to?: number } {
  const second = (ms: number) => Math.floor(ms / 1_000) * 1_000
  return {
    ...(timeStart !== undefined && { from: second(timeStart) }),
    ...(timeEnd !== undefined && { to: second(timeEnd) + 1_000 })
  }
}
