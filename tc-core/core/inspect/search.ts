// Searches the live transactions for a text. It begins with the newest, so that it can stop and be continued.
import type { FragmentAnswers, FragmentRequest, TransactionSummary } from '../../operator/operator.ts'
import { compareNewest, cursorAt, MAX_ITEMS, summaryIn } from '../../operator/operator-lists.ts'
import { TextSearch } from '../../operator/text-search.ts'
import { namesXid } from '../../wire/xid.ts'
import type { Session } from '../model/global-session.ts'
import { SeenSession } from '../packed/packed-sessions.ts'
import { detailOf } from './detail.ts'
import { matcherOf } from './filters.ts'
import { type LeaderView, type Sliced, WorkBudget } from './leader-view.ts'
import { locksRow } from './lists.ts'
import { endOf } from './summary.ts'

/** One answer reads between this many transactions and twice as many, which bounds its memory. */
export const READ_AT_ONCE = 10_000
/** Units of work that it takes to search a transaction, and each of its branches. */
const SEARCHING = 30

const newestFirst = (a: Session | SeenSession, b: Session | SeenSession) => b.beginTime - a.beginTime

export function* searchLive(
  view: LeaderView,
  { filter, limit, after, named }: Extract<FragmentRequest, { ask: 'transactions' }>,
  now: number
): Sliced<FragmentAnswers['transactions']> {
  const budget = new WorkBudget()
  const { fits, fitsInDetail } = matcherOf(filter, now)
  const latest = after?.begun ?? Number.POSITIVE_INFINITY
  let newest: (Session | SeenSession)[] = []
  /** Transactions that began at this time or earlier are left for the next answer. */
  let border = -1
  let room = 2 * READ_AT_ONCE
  for (const seen of view.state.sessions.seen()) {
    if (budget.spend(1)) yield
    if (seen.beginTime > latest || seen.beginTime <= border || !fits(seen) || newest.push(seen) < room) continue
    border = newest.sort(newestFirst)[READ_AT_ONCE]!.beginTime - 1
    newest = newest.filter(({ beginTime }) => beginTime > border)
    room = newest.length + READ_AT_ONCE
  }

  const search = new TextSearch(filter.search!, named)
  const most = Math.max(1, Math.min(limit, MAX_ITEMS))
  const found: TransactionSummary[] = []
  for (const [i, seen] of newest.sort(newestFirst).entries()) {
    if (i > 0 && seen.beginTime < newest[i - 1]!.beginTime && (found.length >= most || view.isLate?.())) {
      border = seen.beginTime
      break
    }
    const session = seen instanceof SeenSession ? seen.session : seen
    if (budget.spend(SEARCHING * (1 + (session?.branches.length ?? 0)))) yield
    if (!session || !fitsInDetail(session) || !namesXid(filter.xid ?? session.xid, session.xid)) continue
    if (filter.row !== undefined && !(yield* locksRow(session, filter.row, budget))) continue
    // A transaction that only waits for other fragments to free its rows has ended. It is searched here, because it is
    // not in the history yet.
    const hit = search.find(yield* detailOf(view, session, endOf(session)))
    if (hit && (!after || compareNewest(after, hit) < 0)) found.push(summaryIn(hit))
  }
  const items = found.sort(compareNewest).slice(0, most)
  const next = found.length > most ? items.at(-1) : border >= 0 && cursorAt(border)
  return {
    items,
    matches: items.length,
    triedPlain: true,
    ...(search.hasShortened && { hasShortened: true }),
    ...(next && { next: { begun: next.begun, xid: next.xid } })
  }
}
