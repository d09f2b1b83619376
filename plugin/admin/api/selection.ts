// Selects the transactions of a bulk action: those that fit a filter, those that are named, or those that do both.

import type { Operations } from '../../../gateway/operations/operations.ts'
import type { Cursor, TransactionFilter, TransactionSummary } from '../../../tc-core/operator/operator.ts'
import { EXACT_PAGE } from '../../../tc-core/operator/operator-lists.ts'
import { fragmentOf, namesXid } from '../../../tc-core/wire/xid.ts'
import { Refused } from '../../http/validation.ts'
import { LIVE_ONLY, whyFutile } from './futile-filter.ts'
import { MAX_AT_ONCE } from './inputs.ts'

/** How many transactions are looked up, planned or acted on at the same time. */
const PARALLEL = 16

export interface Selected {
  readonly xid: string
  /** Missing if a named transaction was not found. */
  readonly transaction?: TransactionSummary
  /** Why the action must leave the transaction alone; null if nothing speaks against it. */
  readonly refused: string | null
}

interface Batch {
  readonly after?: Cursor | undefined
}

interface Selection {
  readonly selected: readonly Selected[]
  /** The fragments that did not answer. */
  readonly unavailable: readonly number[]
  /** Only for a batch: how many fit in all, and where the next batch begins. */
  readonly batch?: { readonly total: number; readonly next: Cursor | null }
}

/** @param batch selects only the MAX_AT_ONCE newest that fit the filter, after its cursor */
export async function select(
  operations: Operations,
  filter: TransactionFilter | undefined,
  xids: readonly string[] | undefined,
  batch?: Batch
): Promise<Selection> {
  const futile = filter && whyFutile(filter, LIVE_ONLY, Date.now())
  if (futile) throw new Refused(400, futile)
  if (xids) return named(operations, xids, filter)
  if (filter) return fitting(operations, filter, batch)
  throw new Refused(400, 'body must have `filter` or `xids`')
}

/** Throws if there are more than MAX_AT_ONCE, unless a batch is asked for. */
async function fitting(operations: Operations, filter: TransactionFilter, batch?: Batch): Promise<Selection> {
  const selected: Selected[] = []
  const unavailable = new Set<number>()
  let after: Cursor | null | undefined = batch?.after
  let total = 0
  while (after !== null && selected.length < MAX_AT_ONCE) {
    const limit = Math.min(EXACT_PAGE, MAX_AT_ONCE - selected.length)
    const page = await operations.transactions(filter, { limit, ended: false, ...(after && { after }) })
    total = page.matches!
    if (total > MAX_AT_ONCE && !batch)
      throw new Refused(
        409,
        `${total} transactions fit, and ${MAX_AT_ONCE} is the limit: use more filters, or ${BATCHES}`
      )
    selected.push(...page.items.map(found))
    for (const fragment of page.unavailable) unavailable.add(fragment)
    after = page.next
  }
  return { selected, unavailable: [...unavailable], ...(batch && { batch: { total, next: after ?? null } }) }
}

const BATCHES = 'confirm them batch by batch, in the console or at the prompt of the command'

const found = (transaction: TransactionSummary): Selected => ({ xid: transaction.xid, transaction, refused: null })

/** @param names whole XIDs, or their numbers */
async function named(operations: Operations, names: readonly string[], filter?: TransactionFilter): Promise<Selection> {
  const find = async (name: string): Promise<Selected> => {
    const page = await operations.transactions({ ...filter, xid: name }, { limit: 2, ended: false })
    const [first, second] = page.items.filter(({ xid }) => namesXid(filter?.xid ?? xid, xid))
    if (second) return { xid: name, refused: 'Several transactions have this number: give the whole XID.' }
    if (first) return found(first)
    if (page.unavailable.includes(fragmentOf(name))) return { xid: name, refused: 'Its fragment does not answer.' }
    return {
      xid: name,
      refused: filter ? 'It has ended, or no longer fits the filter.' : 'It has ended, or is unknown.'
    }
  }
  const selected = new Map<string, Selected>()
  for await (const one of inOrder(names, find)) selected.set(one.xid, one)
  return { selected: [...selected.values()], unavailable: [] }
}

/** Maps the items in batches of PARALLEL, and yields the results in the order of the items. */
export async function* inOrder<Item, Result>(
  items: readonly Item[],
  then: (item: Item) => Promise<Result>
): AsyncGenerator<Result, void> {
  for (let i = 0; i < items.length; i += PARALLEL) yield* await Promise.all(items.slice(i, i + PARALLEL).map(then))
}
