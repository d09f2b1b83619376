// Answers operators for the whole cluster: asks the fragments and the other gateways, and merges what they say.

import { RecentMap } from '../../tc-core/base/collections.ts'
import { findTransaction } from '../../tc-core/link/own-requests.ts'
import type {
  Action,
  ActionPlan,
  Actor,
  FragmentOverview,
  LockFilter,
  TransactionDetail,
  TransactionFilter,
  TransactionSummary
} from '../../tc-core/operator/operator.ts'
import { compareContention, MAX_ITEMS, summaryIn } from '../../tc-core/operator/operator-lists.ts'
import { shownResource } from '../../tc-core/wire/shown-resource.ts'
import { fragmentOf } from '../../tc-core/wire/xid.ts'
import type { RefusalLog } from '../http/refusal-log.ts'
import { AdminQueries, type AdminQueriesOptions, QUERY_TIMEOUT_MS, SEARCH_MS } from './admin-queries.ts'
import { askGateways, CLIENTS_PATH, type OtherGateway } from './clients.ts'
import { endHold } from './end-hold.ts'
import { overviewOf, page, rankingOf } from './merge.ts'
import { NotAnswered } from './not-answered.ts'
import type { ClientView, HoldEnd, Incomplete, LockPage, Operations, Ranking, TransactionPage } from './operations.ts'
import { searchAll } from './search.ts'

export interface ClusterOperationsOptions extends AdminQueriesOptions {
  /** The clients of this gateway. */
  readonly ownClients: () => readonly ClientView[] | Promise<readonly ClientView[]>
  readonly others: () => readonly OtherGateway[]
  readonly logRefusal?: RefusalLog
}

/** Temporary refusals. The action may still become possible, so an earlier attempt has not carried it out. */
const TEMPORARY = ['busy', 'no-answer']
const NO_HISTORY =
  'the history is off, so ended transactions cannot be found: see the options historyDays and historyBytes'
/** Pause before an action is tried again (ms). */
const PAUSE_MS = 100

export class ClusterOperations implements Operations {
  readonly #options: ClusterOperationsOptions
  readonly #queries: AdminQueries
  /** A cache of the ended transactions that rankings name; null if the history does not have one. */
  readonly #ended = new RecentMap<string, TransactionSummary | null>(100)

  constructor(options: ClusterOperationsOptions) {
    this.#options = options
    this.#queries = new AdminQueries(options)
  }

  async overview(): Promise<FragmentOverview & Incomplete> {
    const { answers, ...rest } = await this.#queries.askAll({ ask: 'overview' })
    return { ...overviewOf(answers), ...rest }
  }

  async transactions(
    filter: TransactionFilter,
    paging: Parameters<Operations['transactions']>[1]
  ): Promise<TransactionPage> {
    if (filter.search !== undefined) return searchAll(this.#queries, filter, paging)
    const { limit, after, ended } = paging
    // One more than fits, which tells whether there is another page.
    const request = { filter, limit: limit + 1, ...(after && { after }) }
    if (ended) {
      const { answers, ...rest } = await this.#queries.askAll({ ask: 'history', ...request })
      const isOff = answers.some((answer) => answer.isOff)
      return {
        ...page(answers, limit),
        matches: null,
        ...rest,
        ...(isOff && { reasons: [...(rest.reasons ?? []), NO_HISTORY] })
      }
    }
    const { answers, ...rest } = await this.#queries.askAll({ ask: 'transactions', ...request, within: SEARCH_MS })
    const parts = answers.map(({ items }) => ({ items, more: items.length >= Math.min(limit + 1, MAX_ITEMS) }))
    return { ...page(parts, limit), matches: answers.reduce((sum, { matches }) => sum + matches, 0), ...rest }
  }

  async transaction(xid: string): Promise<TransactionDetail | null> {
    const fragment = await this.#fragmentOf(xid)
    if (fragment === null) return null
    return (await this.#queries.ask(fragment, { ask: 'transaction', xid })).transaction
  }

  async locks(filter: LockFilter, limit: number): Promise<LockPage> {
    const { answers, ...rest } = await this.#queries.askAll({ ask: 'locks', filter, limit, within: SEARCH_MS })
    const all = answers.flatMap(({ items }) => items)
    // A row that was locked while its table moved is at two homes.
    const items = [
      ...new Map(all.map((row) => [JSON.stringify([row.xid, row.resource, row.table, row.key]), row])).values()
    ]
    return {
      items: (await this.#withoutDecided(items, rest.unavailable)).toSorted(compareContention).slice(0, limit),
      matches: answers.reduce((sum, { matches }) => sum + matches, items.length - all.length),
      ...rest
    }
  }

  /**
   * Removes the waiters that are already decided. The home of a row remembers whom it has refused, but only their own
   * fragments know whether they can still wait.
   */
  async #withoutDecided(locks: LockPage['items'], unavailable: readonly number[]): Promise<LockPage['items']> {
    const waiters = Map.groupBy(new Set(locks.flatMap(({ waiting }) => waiting.map(({ xid }) => xid))), fragmentOf)
    const answers = [...waiters].map(([fragment, xids]) =>
      this.#queries.fragments.includes(fragment) && !unavailable.includes(fragment)
        ? this.#queries.ask(fragment, { ask: 'decided', xids }, SEARCH_MS).catch(() => null)
        : null
    )
    const decided = new Set((await Promise.all(answers)).flatMap((answer) => answer?.xids ?? []))
    return locks.map((lock) => ({ ...lock, waiting: lock.waiting.filter(({ xid }) => !decided.has(xid)) }))
  }

  async conflicts(range: number): Promise<Ranking> {
    const { answers, ...rest } = await this.#queries.askAll({ ask: 'conflicts', range })
    const ranking = rankingOf(answers)
    const holders = ranking.holders.map(async (holder) => {
      const isAsked = !rest.unavailable.includes(fragmentOf(holder.xid))
      const transaction = isAsked && (await this.#summaryOf(holder).catch(() => null))
      return transaction ? { ...holder, transaction } : holder
    })
    return { ...ranking, holders: await Promise.all(holders), ...rest }
  }

  async #summaryOf({ xid }: Ranking['holders'][number]): Promise<TransactionSummary | null> {
    const known = this.#ended.get(xid)
    if (known !== undefined) return known
    const { items } = await this.#queries.ask(fragmentOf(xid), { ask: 'transactions', filter: { xid }, limit: 1 })
    if (items[0]) return items[0]
    const detail = await this.transaction(xid)
    const summary = detail && summaryIn(detail)
    this.#ended.set(xid, summary)
    return summary
  }

  async clients(): Promise<{ items: readonly ClientView[]; unavailable: readonly string[] }> {
    const { ownClients, others, logRefusal } = this.#options
    const { lists, unavailable } = await askGateways<ClientView>(others(), CLIENTS_PATH, logRefusal)
    return { items: [...(await ownClients()), ...lists.flat()], unavailable }
  }

  async plan(action: Action): Promise<ActionPlan> {
    return this.#planAt(await this.#fragmentFor(action), action)
  }

  async act(action: Action, actor: Actor): Promise<ActionPlan> {
    const done = new Set<number>()
    for (let fragment = await this.#fragmentFor(action); ;) {
      const plan = await this.#actAt(fragment, action, actor)
      done.add(fragment)
      // A row that was locked while its table moved is free only when its other homes have released it too.
      const other = plan.refused ? null : await this.#homeOf(action).catch(mayStayLocked)
      if (other === null || done.has(other)) return plan
      fragment = other
    }
  }

  endHold(actor: Actor): Promise<HoldEnd> {
    return endHold(this.#queries, actor)
  }

  /**
   * An action that was carried out is refused the next time, except for `retry`, which is safe to repeat. So if the
   * leader is lost before it answers, the plan of the next leader shows whether the action was carried out.
   */
  async #actAt(fragment: number, action: Action, actor: Actor): Promise<ActionPlan> {
    const plan = await this.#planAt(fragment, action)
    if (plan.refused) return plan
    const { runtime } = this.#options
    const key = this.#queries.newKey()
    const until = runtime.steady() + QUERY_TIMEOUT_MS
    /** What a refusal after a lost attempt means: mostly that the attempt was successful. */
    const refusedLater = (next: ActionPlan) => (wasDone(action, plan, next) ? plan : next)
    for (let isRetry = false; ;) {
      const answer = await this.#queries.askOnce(fragment, { ask: 'act', action, actor }, { key, isRetry })
      if (typeof answer === 'object') return answer.refused && isRetry ? refusedLater(answer) : shownPlan(answer)
      if (answer === 'late') throw mayBeDone(fragment)
      if (answer === 'lost') {
        isRetry = true
        const next = await this.#planAt(fragment, action).catch(() => Promise.reject(mayBeDone(fragment)))
        if (next.refused) return refusedLater(next)
      }
      if (runtime.steady() >= until) throw new NotAnswered('unavailable', `fragment ${fragment} has no leader`)
      await runtime.sleep(PAUSE_MS)
    }
  }

  async #planAt(fragment: number, action: Action): Promise<ActionPlan> {
    return shownPlan(await this.#queries.ask(fragment, { ask: 'plan', action }))
  }

  /** The fragment that an action is for: a row is released where it is guarded. */
  async #fragmentFor(action: Action): Promise<number> {
    const own = await this.#fragmentOf(action.xid)
    // The transaction's own fragment says why a row cannot be released.
    return (await this.#homeOf(action)) ?? own ?? 0
  }

  /** A fragment at which the transaction holds the row that is to be released; null if there is none. */
  async #homeOf({ action, xid, row }: Action): Promise<number | null> {
    if (action !== 'release' || !row) return null
    const { fragments } = this.#queries
    const shown = { ...row, resource: shownResource(row.resource) }
    const filter: LockFilter = { xid, ...shown }
    const found = fragments.map(async (fragment) => {
      const { items } = await this.#queries.ask(fragment, { ask: 'locks', filter, limit: 1_000 })
      const isRow = items.some(({ resource, table, key }) => {
        return resource === shown.resource && table === shown.table && key === shown.key
      })
      return isRow ? fragment : Promise.reject(new Error('it does not guard the row'))
    })
    return Promise.any(found).catch(({ errors }: AggregateError) => {
      // A fragment that did not answer may be the one that guards the row.
      const silent = errors.find((error) => error instanceof NotAnswered)
      if (silent) throw silent
      return null
    })
  }

  /** Null if no fragment can know the transaction, for example because it belongs to a Java server. */
  async #fragmentOf(xid: string): Promise<number | null> {
    const fragment = fragmentOf(xid)
    const isKnown = () => this.#queries.fragments.includes(fragment)
    // The fragment may have been added lately. A node that is asked for the transaction tells the gateway so before it
    // answers.
    if (!isKnown() && fragment >= 0 && this.#queries.fragments.length > 0)
      await findTransaction(this.#options.upstream, 0, xid)
    return isKnown() ? fragment : null
  }
}

/**
 * Whether an attempt whose answer was lost has carried out the action.
 * @param next the plan that refuses the action after that attempt
 */
function wasDone({ action, outcome }: Action, { status }: ActionPlan, next: ActionPlan): boolean {
  const { before } = next.status
  if (action === 'retry') return true
  if (TEMPORARY.includes(next.refused!.code)) return false
  // Another operator may have declared the other outcome.
  if (outcome && action !== 'mark') return before !== 'Begin' && before.includes('Commit') === (outcome === 'committed')
  // Meanwhile the RMs may have ended the transaction, or the TM may have committed it.
  if (action === 'pause') return before === status.after
  return action !== 'rollback' || before.includes('Rollback')
}

/** The ids of some resources contain a password. */
function shownPlan(plan: ActionPlan): ActionPlan {
  const shown = <T extends { readonly resource: string }>(one: T): T => ({
    ...one,
    resource: shownResource(one.resource)
  })
  return { ...plan, branches: plan.branches.map(shown), rows: plan.rows.map(shown) }
}

function mayStayLocked({ message }: Error): never {
  const text = `the row was released, but ${message}. If its table has moved, it may still be locked there: look at its locks later`
  throw new NotAnswered('late', text)
}

function mayBeDone(fragment: number): NotAnswered {
  const text = `fragment ${fragment} did not answer in time. The action may still be carried out: look at the transaction before you repeat it`
  return new NotAnswered('late', text)
}
