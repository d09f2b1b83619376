// The list of locked rows for Seata's console.
import type { Operations } from '../../../gateway/operations/operations.ts'
import type { LockDetail, LockFilter } from '../../../tc-core/operator/operator.ts'
import { timeOf } from '../../../tc-core/wire/xid.ts'
import { missingIn, type PageResult, page, Refused } from '../cluster/results.ts'
import { type LockQuery, MAX_PAGE_SIZE, rangeOf } from './parameters.ts'
import { lockOf, transactionIdOf } from './views.ts'

/** How many rows are requested. Each fragment returns at most 500. */
export const MAX_ROWS = 1_000

export async function listLocks(
  operations: Operations,
  query: LockQuery
): Promise<PageResult<ReturnType<typeof lockOf>>> {
  const { items, matches, ...rest } = await operations.locks(filterOf(query), MAX_ROWS)
  const numbers = { pageNum: query.pageNum, pageSize: Math.min(query.pageSize, MAX_PAGE_SIZE) }
  const fitting = items.filter(fits(query))
  const end = numbers.pageNum * numbers.pageSize
  const isSelected = [query.branchId, query.transactionId, query.timeStart, query.timeEnd].some((v) => v !== undefined)
  if (matches > items.length && (isSelected || end > items.length)) {
    throw new Refused(`${matches} rows are locked, which is too many to list here: search for an XID or a table`)
  }
  const data = await withTimes(operations, fitting.slice(end - numbers.pageSize, end))
  return page(data, isSelected ? fitting.length : matches, numbers, missingIn(rest))
}

function filterOf({ xid, resourceId: resource, tableName: table, pk: key }: LockQuery): LockFilter {
  return Object.fromEntries(Object.entries({ xid, resource, table, key }).filter(([, text]) => text !== undefined))
}

/**
 * Applies the criteria that `LockFilter` lacks. A lock has no time of its own, so the begin of its transaction counts.
 */
function fits(query: LockQuery): (lock: LockDetail) => boolean {
  const { branchId, transactionId } = query
  const { from = 0, to = Number.POSITIVE_INFINITY } = rangeOf(query)
  return ({ xid, branch }) => {
    const begun = timeOf(xid)
    return (
      (branchId === undefined || branch === branchId) &&
      (transactionId === undefined || transactionIdOf(xid) === transactionId) &&
      begun >= from &&
      begun < to
    )
  }
}

async function withTimes(operations: Operations, locks: readonly LockDetail[]) {
  const xids = [...new Set(locks.map(({ xid }) => xid))]
  // The list is useful without the times.
  const found = await Promise.all(xids.map((xid) => operations.transaction(xid).catch(() => null)))
  const events = new Map(xids.map((xid, i) => [xid, found[i]?.events ?? []]))
  return locks.map((lock) => lockOf(lock, events.get(lock.xid)!))
}
