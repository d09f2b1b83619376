// Lists of live transactions and locks. There may be a million, so only the items that are wanted are kept, and all
// others are counted.

import { cut } from '../../base/texts.ts'
import {
  type Cursor,
  type FragmentAnswers,
  type FragmentRequest,
  type LockDetail,
  type RowName,
  type Stage,
  stageOf,
  type TransactionSummary
} from '../../operator/operator.ts'
import { compareNewest, MAX_ITEMS } from '../../operator/operator-lists.ts'
import { shownResource } from '../../wire/shown-resource.ts'
import { fragmentOf, isNumber, namesXid, timeOf, XID_SLACK_MS } from '../../wire/xid.ts'
import { Session } from '../model/global-session.ts'
import { type Row, shownKey } from '../model/lock-key.ts'
import type { Holding } from '../model/lock-owner.ts'
import { hasRow } from '../operator/rows.ts'
import { SeenSession } from '../packed/packed-sessions.ts'
import { allBranches } from '../step/branches.ts'
import { isGlobal, rowIn } from '../step/conflicts.ts'
import { matcherOf, rowFinderOf } from './filters.ts'
import { type LeaderView, type Sliced, WorkBudget } from './leader-view.ts'
import { summaryOf } from './summary.ts'

/** Transactions in each list of an overview. */
export const MAX_OVERVIEW = 100
/** Phase two takes long if it is not over after this time (ms). */
const LONG_MS = 10_000

type Question<A extends FragmentRequest['ask']> = Omit<Extract<FragmentRequest, { ask: A }>, 'ask'>

/** Units of work that it takes to read a packed transaction. */
const READING = 10
/** Items that are added before the superfluous ones are removed. */
const SPARE = 1_000

/** Keeps the first `max` transactions of an order. */
class First {
  readonly #max: number
  /** 1: the oldest first; -1: the newest first. */
  readonly #order: 1 | -1
  #items: (Session | SeenSession)[] = []
  /** Cut-off: transactions that sort after this begin time (multiplied by `#order`) cannot be among the first. */
  #last = Number.POSITIVE_INFINITY
  /**
   * The begin time of the item that was added last. Items nearly always arrive in this order, and then need no sorting.
   */
  #begun = 0
  #isSorted = true

  constructor(max: number, order: 1 | -1) {
    this.#max = max
    this.#order = order
  }

  add(session: Session | SeenSession): void {
    const { beginTime } = session
    if (this.#max === 0 || this.#order * beginTime > this.#last) return
    if (beginTime < this.#begun) this.#isSorted = false
    this.#begun = beginTime
    this.#items.push(session)
    if (this.#items.length >= this.#max + SPARE) this.#tidy()
  }

  #tidy(): void {
    const order = this.#order
    if (!this.#isSorted) this.#items.sort((a, b) => a.beginTime - b.beginTime)
    this.#isSorted = true
    const last = order * this.#items.at(order === 1 ? this.#max - 1 : -this.#max)!.beginTime
    this.#last = last
    this.#items = this.#items.filter(({ beginTime }) => order * beginTime <= last)
    // Trimming by time is not enough if thousands of transactions began in the same millisecond.
    if (this.#items.length >= this.#max + SPARE / 2) {
      this.#items = this.all
      this.#isSorted = false
    }
  }

  get all(): Session[] {
    const order = this.#order
    // A transaction that has ended meanwhile keeps its place, because the ones after it may have been dropped.
    const sessions = this.#items.map((item) => (item instanceof SeenSession ? (item.session ?? item.asSeen()) : item))
    return sessions.sort((a, b) => order * compareNewest(placeOf(b), placeOf(a))).slice(0, this.#max)
  }
}

function placeOf({ beginTime, xid }: Session): Cursor {
  return { begun: beginTime, xid }
}

export function* overview(view: LeaderView, now: number): Sliced<FragmentAnswers['overview']> {
  const { state } = view
  const budget = new WorkBudget()
  const stages: Partial<Record<Stage, number>> = {}
  const failed = new First(MAX_OVERVIEW, 1)
  const retrying = new First(MAX_OVERVIEW, 1)
  const oldest = new First(1, 1)
  let retryingCount = 0
  for (const session of state.sessions.seen()) {
    if (budget.spend(1)) yield
    // An ended transaction stays in the state until other fragments have freed its rows.
    if (session instanceof Session && session.isOver) continue
    const stage = stageOf(session.status)
    stages[stage] = (stages[stage] ?? 0) + 1
    oldest.add(session)
    if (session instanceof SeenSession) continue
    if (stage === 'failed') failed.add(session)
    else if ((stage === 'committing' || stage === 'rolling-back') && isLong(session, now)) {
      retrying.add(session)
      retryingCount++
    }
  }
  const [first] = oldest.all
  return {
    stages,
    locks: state.locks.count,
    failed: yield* summaries(view, failed.all, budget),
    retrying: yield* summaries(view, retrying.all, budget),
    retryingCount,
    oldest: first ? summaryOf(first, null) : null
  }
}

/** Whether phase two takes long. If an earlier leader decided, at an unknown time, the time counts from the begin. */
function isLong({ notes, beginTime }: Session, now: number): boolean {
  return now - (notes?.decidedAt || beginTime) >= LONG_MS
}

/** A transaction that ends while the others are looked at is listed as it was. */
function* summaries(_view: LeaderView, sessions: readonly Session[], budget: WorkBudget): Sliced<TransactionSummary[]> {
  const items: TransactionSummary[] = []
  for (const session of sessions) {
    items.push(summaryOf(session, null))
    if (budget.spend(20)) yield
  }
  return items
}

export function* transactions(
  view: LeaderView,
  { filter, limit, after }: Question<'transactions'>,
  now: number
): Sliced<FragmentAnswers['transactions']> {
  const budget = new WorkBudget()
  const { fits, fitsInDetail, isDetailed } = matcherOf(filter, now)
  const first = new First(Math.min(limit, MAX_ITEMS), -1)
  const { xid, row } = filter
  let matches = 0
  for (const seen of candidates(view, xid)) {
    if (view.isLate?.()) return { items: yield* summaries(view, first.all, budget), matches, isPartial: true }
    if (budget.spend(1)) yield
    if (!seen || !fits(seen)) continue
    // Unpacking a session is slow, so it is done only if the filter or the cursor needs it.
    const isRead = seen instanceof SeenSession && (isDetailed || after?.begun === seen.beginTime)
    if (isRead && budget.spend(READING)) yield
    const session = isRead ? seen.session : seen
    if (!session) continue
    if (session instanceof Session) {
      if (session.isOver || !fits(session) || !fitsInDetail(session)) continue
      if (row !== undefined && !(yield* locksRow(session, row, budget))) continue
    }
    matches++
    if (!after || isAfter(after, session)) first.add(session)
  }
  return { items: yield* summaries(view, first.all, budget), matches }
}

/** The sessions that may have this XID or number. */
function candidates({ state }: LeaderView, xid: string | undefined): Iterable<Session | SeenSession | undefined> {
  if (xid === undefined) return state.sessions.seen()
  if (!isNumber(xid)) return [state.sessions.get(xid)]
  return fragmentOf(xid) === state.fragment ? withNumber(state.sessions.seen(), xid) : []
}

/** Yields undefined for each unit of work that finds nothing. */
function* withNumber(all: Iterable<Session | SeenSession>, number: string): Generator<Session | undefined> {
  const time = timeOf(number)
  for (const seen of all) {
    // The number contains a time, so most packed sessions need not be read.
    const isRead = seen instanceof SeenSession && Math.abs(seen.beginTime - time) <= XID_SLACK_MS
    if (isRead) for (let i = 0; i < READING; i++) yield undefined
    const session = isRead ? seen.session : seen
    yield session instanceof Session && namesXid(number, session.xid) ? session : undefined
  }
}

/** Whether the session has a later place in the list. */
function isAfter(after: Cursor, session: Session | SeenSession): boolean {
  return session instanceof Session ? compareNewest(after, placeOf(session)) < 0 : session.beginTime < after.begun
}

export function* locksRow(session: Session, row: string, budget: WorkBudget): Sliced<boolean> {
  for (const branch of allBranches(session)) {
    if (hasRow(branch, row)) return true
    if (budget.spend(1, branch.lockKey.length)) yield
  }
  return false
}

export function* locks(
  { state, conflicts, isLate }: LeaderView,
  { filter, limit }: Question<'locks'>
): Sliced<FragmentAnswers['locks']> {
  const budget = new WorkBudget()
  const findRows = rowFinderOf(filter)
  const { owners } = state.locks
  const max = Math.min(limit, MAX_ITEMS)
  const items: LockDetail[] = []
  const isAll = Object.keys(filter).length === 0
  let matches = 0
  for (const owner of filter.xid === undefined ? owners.values() : [owners.get(filter.xid)]) {
    if (!owner) continue
    // The rest would only be counted, and the state knows that number.
    if (isAll && matches > MAX_ITEMS) return { items, matches: Math.max(matches, state.locks.count) }
    if (isLate?.()) return { items, matches, isPartial: true }
    if (!owners.isAwake(owner) && budget.spend(READING)) yield
    const { holdings } = owner
    // A copy, because branches may release their rows between two slices.
    for (const holding of holdings.length === 1 ? holdings : holdings.slice()) {
      if (budget.spend(1 + holding.rows.length)) yield
      if (holding.isOver) continue
      const rows = findRows(holding)
      matches += rows.length
      for (let i = 0; i < rows.length && items.length < max; i++) items.push(lockDetail(conflicts, holding, rows[i]!))
    }
  }
  return { items, matches }
}

function lockDetail(
  conflicts: LeaderView['conflicts'],
  { owner, branchId, resourceId }: Holding,
  row: Row
): LockDetail {
  const refused = conflicts.of(resourceId, row)
  // The holder may have been refused the row before it got it.
  const others = refused?.waiters.filter(({ xid }) => xid !== owner.xid) ?? []
  const waiting = refused?.holder === owner.xid ? others : others.filter(isGlobal)
  return {
    ...shownRow({ resourceId, row }),
    xid: owner.xid,
    branch: String(branchId),
    waiting: waiting.map(({ xid, at, count }) => ({ xid, at, count })).sort((a, b) => b.at - a.at),
    ...(refused?.holder === owner.xid && { refusals: refused.refusals })
  }
}

/** @param from Unix ms */
export function* conflicts(view: LeaderView, from: number): Sliced<FragmentAnswers['conflicts']> {
  const { refusals, rows, holders } = view.conflicts.ranking.since(from)
  yield
  return {
    refusals,
    rows: [...rows].map(([key, { refusals, last, other }]) => ({
      ...shownRow(rowIn(key)),
      refusals,
      last,
      holder: other
    })),
    holders: [...holders].map(([xid, { other, ...tally }]) => ({ xid, ...tally, row: shownRow(rowIn(other)) }))
  }
}

function shownRow({ resourceId, row }: { readonly resourceId: string; readonly row: Row }): RowName {
  return {
    resource: cut(shownResource(resourceId), MAX_KEY),
    table: cut(row.table, MAX_KEY),
    key: cut(shownKey(row.pk), MAX_KEY)
  }
}

/** Characters of each part of a row's name. An operator can release only a row whose name is complete. */
const MAX_KEY = 500
