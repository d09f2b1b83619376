// Adds the transactions at Java servers to what operators see of our own nodes. Operators cannot act on them here.

import type { Clock } from '../../tc-core/base/runtime.ts'
import type {
  Action,
  ActionPlan,
  FragmentOverview,
  Stage,
  TransactionDetail,
  TransactionFilter,
  TransactionSummary
} from '../../tc-core/operator/operator.ts'
import { compareNewest, nameFits, summaryIn } from '../../tc-core/operator/operator-lists.ts'
import { problemKeyOf } from '../../tc-core/operator/problem-groups.ts'
import { TextSearch } from '../../tc-core/operator/text-search.ts'
import { namesXid } from '../../tc-core/wire/xid.ts'
import { JavaConsole } from '../java/java-console.ts'
import type { Upstreams } from '../migration/upstreams.ts'
import { ClusterOperations, type ClusterOperationsOptions } from './cluster-operations.ts'
import { JavaTransactions } from './java-transactions.ts'
import { overviewOf, page } from './merge.ts'
import { NotAnswered } from './not-answered.ts'
import type { Incomplete, Operations } from './operations.ts'
import { withFound } from './search.ts'

/** Phase two takes long if it is not over after this time (ms). */
const LONG_MS = 10_000

export function javaTransactionsOf(upstreams: Upstreams, clock: Clock): JavaTransactions[] {
  return upstreams.java.map((servers) => {
    const console = new JavaConsole(servers)
    const sessions = async (xid?: string) =>
      upstreams.assignments.isRetired(servers.name) ? { sessions: [], total: 0 } : console.sessions(xid)
    const list = new JavaTransactions({ name: servers.name, sessions }, clock)
    servers.onEnded = (xid) => list.ended(xid)
    return list
  })
}

export function operationsWithJava(
  upstreams: Upstreams,
  lists: readonly JavaTransactions[],
  options: ClusterOperationsOptions
): Operations {
  const operations = new ClusterOperations({ ...options, hasNodes: upstreams.hasNodes })
  const list = async () => {
    const all = await Promise.all(lists.map((one) => one.get()))
    return { items: all.flatMap(({ items }) => items), reasons: all.flatMap(({ reasons }) => reasons) }
  }
  const find = async (xid: string) => (await Promise.all(lists.map((one) => one.find(xid)))).find(Boolean) ?? null
  const now = () => options.runtime.now()
  const planOf = async ({ xid }: Action): Promise<ActionPlan | null> => {
    const found = await find(xid)
    return found && refusedPlan(found)
  }
  return {
    overview: async () => {
      const [own, { items, reasons }] = await Promise.all([operations.overview(), list()])
      return {
        ...overviewOf([own, overviewOfJava(items, now())]),
        ...together(own, reasons),
        ...(upstreams.javaInUse.length > 0 && { lacksJavaLocks: true })
      }
    },
    transactions: async (filter, paging) => {
      const { ended, limit, after } = paging
      const asked = operations.transactions(filter, paging)
      if (ended) return filter.search === undefined ? asked : withFound(await asked, [], paging)
      const [own, { items, reasons }] = await Promise.all([asked, list()])
      if (filter.search !== undefined)
        return { ...withFound(own, findAtJava(items, filter, now()), paging), ...together(own, reasons) }
      const fitting = items.filter((one) => fits(one, filter, now()))
      const rest = fitting.filter((one) => !after || compareNewest(after, one) < 0)
      const parts = [
        { items: own.items, more: own.next !== null, next: own.next },
        { items: rest.map(summaryIn), more: false }
      ]
      return { ...page(parts, limit), matches: (own.matches ?? 0) + fitting.length, ...together(own, reasons) }
    },
    transaction: async (xid) => {
      const found = (await operations.transaction(xid)) ?? (await find(xid))
      const doubt = lists.map((one) => one.doubt).find(Boolean)
      if (!found && doubt) throw new NotAnswered('unavailable', `the transaction may be at ${doubt}`)
      return found
    },
    locks: (filter, limit) => operations.locks(filter, limit),
    conflicts: async (range) => {
      const own = await operations.conflicts(range)
      const limits = [...(own.limits ?? []), ...upstreams.loadControl.limits]
      return limits.length > 0 ? { ...own, limits } : own
    },
    clients: () => operations.clients(),
    endHold: (actor) => operations.endHold(actor),
    plan: async (action) => (await planOf(action)) ?? operations.plan(action),
    act: async (action, actor) => (await planOf(action)) ?? operations.act(action, actor)
  }
}

function together({ unavailable, reasons = [] }: Incomplete, more: readonly string[]): Incomplete {
  const all = [...reasons, ...more]
  return { unavailable, ...(all.length > 0 && { reasons: all }) }
}

export function findAtJava(
  all: readonly TransactionDetail[],
  filter: TransactionFilter,
  now: number
): TransactionSummary[] {
  const search = new TextSearch(filter.search!)
  return all.flatMap((one) => (fits(one, filter, one.ended ?? now) && search.find(one)) || []).map(summaryIn)
}

/** No transaction fits a filter by row, because Java servers do not list the rows. */
function fits(one: TransactionDetail, filter: TransactionFilter, now: number): boolean {
  const { xid, application, group, name, stage, status, resource, row, from, to, olderThan, exact, problem } = filter
  return (
    row === undefined &&
    (xid === undefined || namesXid(xid, one.xid)) &&
    (from === undefined || one.begun >= from) &&
    (to === undefined || one.begun < to) &&
    (olderThan === undefined || now - one.begun >= olderThan) &&
    (stage === undefined || one.stage === stage) &&
    (status === undefined || one.status === status) &&
    !filter.givenUp &&
    !filter.unconfirmed &&
    (problem === undefined || (needsAttention(one, now) && problem.split(',').includes(problemKeyOf(one)))) &&
    nameFits(one.application, application, exact) &&
    nameFits(one.group, group, exact) &&
    nameFits(one.name, name, exact) &&
    (resource === undefined || one.branchList.some((branch) => nameFits(branch.resource, resource, exact)))
  )
}

/** The servers do not tell when phase two began. Unless they retry it, that may have been as late as the timeout. */
function isLong({ stage, status, begun, timeout }: TransactionSummary, now: number): boolean {
  const isDecided = stage === 'committing' || stage === 'rolling-back'
  return isDecided && now - begun >= LONG_MS + (status.endsWith('Retrying') ? 0 : timeout)
}

function needsAttention(one: TransactionSummary, now: number): boolean {
  return one.stage === 'failed' || one.stage === 'paused' || isLong(one, now)
}

export function overviewOfJava(items: readonly TransactionDetail[], now: number): FragmentOverview {
  const stages: Partial<Record<Stage, number>> = {}
  for (const { stage } of items) stages[stage] = (stages[stage] ?? 0) + 1
  const all = items.map(summaryIn).sort((a, b) => compareNewest(b, a))
  const retrying = all.filter((one) => isLong(one, now))
  return {
    stages,
    locks: 0,
    failed: all.filter(({ stage }) => stage === 'failed'),
    retrying,
    paused: all.filter(({ stage }) => stage === 'paused'),
    retryingCount: retrying.length,
    oldest: all[0] ?? null
  }
}

function refusedPlan({ xid, server, status }: TransactionDetail): ActionPlan {
  const text = `${server} decides about this transaction: act there, for example with Seata's own console`
  return {
    xid,
    refused: { code: 'java-server', text },
    dangerous: false,
    status: { before: status, after: status },
    branches: [],
    rows: [],
    rowCount: 0
  }
}
