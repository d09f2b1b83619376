// The list of transactions for Seata's console, optionally with their branches. Seata asks for a page by its number,
// but our lists use a cursor, so all earlier pages are read as well.
import type { Operations, TransactionPage } from '../../../gateway/operations/operations.ts'
import {
  type Cursor,
  stageOf,
  type TransactionFilter,
  type TransactionSummary
} from '../../../tc-core/operator/operator.ts'
import { statusName } from '../../../tc-core/wire/messages/codes.ts'
import { missingIn, type PageResult, page, Refused } from '../cluster/results.ts'
import { MAX_PAGE_SIZE, rangeOf, type SessionQuery } from './parameters.ts'
import { sessionOf } from './views.ts'

/** How many transactions are asked for at once, and how many can be listed in all. */
const STEP = 200
export const MAX_LISTED = 10_000

export async function listSessions(
  operations: Operations,
  query: SessionQuery
): Promise<PageResult<ReturnType<typeof sessionOf>>> {
  const filter = filterOf(query)
  const numbers = { pageNum: query.pageNum, pageSize: Math.min(query.pageSize, MAX_PAGE_SIZE) }
  const end = numbers.pageNum * numbers.pageSize
  const isEnded = query.status !== undefined && stageOf(query.status) === 'ended'
  let list = await read(operations, filter, end, isEnded)
  // A search by XID should also find a transaction that has ended meanwhile.
  if (list.items.length === 0 && query.xid && query.status === undefined)
    list = await read(operations, filter, end, true)
  const items = list.items.slice(end - numbers.pageSize, end)
  const details = query.withBranch ? await Promise.all(items.map(({ xid }) => operations.transaction(xid))) : []
  const data = items.map((item, i) => sessionOf(item, query.withBranch ? (details[i] ?? null) : undefined))
  return page(data, list.total, numbers, list.missing)
}

function filterOf(query: SessionQuery): TransactionFilter {
  const { xid, applicationId: application, transactionName: name, vgroup: group, status } = query
  const texts = Object.entries({ xid, application, name, group }).filter(([, text]) => text !== undefined)
  return {
    ...Object.fromEntries(texts),
    ...(status !== undefined && { status: statusName(status) }),
    ...rangeOf(query)
  }
}

/** Reads the first `end` transactions of the list. Throws Refused if that would be more than MAX_LISTED. */
async function read(operations: Operations, filter: TransactionFilter, end: number, ended: boolean) {
  const items: TransactionSummary[] = []
  const missing = new Set<string>()
  const until = Math.min(end, MAX_LISTED)
  let after: Cursor | null = null
  let last: TransactionPage
  do {
    last = await operations.transactions(filter, {
      limit: Math.min(STEP, until - items.length),
      ended,
      ...(after && { after })
    })
    items.push(...last.items)
    for (const reason of missingIn(last)) missing.add(reason)
    after = last.next
  } while (after && items.length < until)
  if (after && end > MAX_LISTED) throw new Refused(`only the newest ${MAX_LISTED} can be listed here: search for less`)
  return { items, total: last.matches ?? items.length + (after ? 1 : 0), missing: [...missing] }
}
