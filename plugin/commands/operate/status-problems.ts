// What `fastify-seata status` counts as a problem, from the answers of the API. The worst first.
import type { OVERVIEW, Ranking } from '../../../gateway/operations/operations.ts'
import type { TypeOf } from '../../../tc-core/base/json-schema.ts'
import { memberTrouble, spaceTrouble } from '../../../tc-core/cluster/stores/store-health.ts'
import type { TransactionSummary } from '../../../tc-core/link/operator.ts'
import type { ClusterAnswer } from '../../admin/api/cluster-view.ts'
import type { Status } from '../../admin/api/status-view.ts'
import type { RecentEvent } from '../../admin/events/event-log.ts'
import type { Rate } from '../../admin/events/rates.ts'
import { duration, plain, short } from '../common/terminal.ts'
import { missingText, rowName } from './views.ts'

/** The answers of the routes of the same names. One that failed is null, and has its reason in `errors`. */
export interface Report {
  readonly at: string
  readonly cluster: ClusterAnswer
  readonly status: Status | null
  readonly overview: TypeOf<typeof OVERVIEW> | null
  readonly conflicts: Ranking | null
  readonly rates: { readonly items: readonly Rate[]; readonly unavailable?: readonly string[] } | null
  readonly events: { readonly items: readonly RecentEvent[] } | null
  readonly errors: Readonly<Record<string, string | undefined>>
}

/** Lines of one kind, so that all fit on a screen. */
const MAX_LINES = 3
/** Conflicts are normal. They are a problem if one live transaction has caused them for this long, and still did this recently (ms). */
const BLOCKING_MS = 10_000

export function problemsOf({ cluster, status, overview, conflicts, errors }: Report, now: number): string[] {
  const stores = storeProblems(cluster)
  // These lines say more than the alerts about the same.
  const said = [
    ...(overview ? ['transactions'] : []),
    ...(cluster.fragments.some(({ leader }) => leader === null) ? ['no-leader'] : []),
    ...(stores.length > 0 ? ['store-member', 'store-at-risk', 'store-space'] : [])
  ]
  const alerts = (status?.alerts ?? []).filter(({ kind }) => !said.includes(kind))
  const { tightest } = status ?? {}
  return [
    ...limited(stores),
    ...clusterProblems(cluster),
    ...alerts.map(({ title, text, since }) => {
      const [, detail] = text.split('\n')
      return `${plain(title)}, for ${duration(now - since)}${detail ? ` (${short(detail, 160)})` : ''}`
    }),
    ...(status ? [] : [`Alerts are not known: ${plain(errors.status ?? '')}`]),
    ...(overview ? missingText(overview).slice(0, 1) : [`Transactions are not known: ${plain(errors.overview ?? '')}`]),
    ...transactionProblems('Needs action', overview?.failed ?? [], overview?.stages.failed),
    ...transactionProblems('Retried for long', overview?.retrying ?? [], overview?.retryingCount),
    ...limited(blockers(conflicts, now)),
    ...(tightest?.level === 'full'
      ? [`${plain(tightest.process)} is at its limit: ${tightest.resource} ${tightest.percent} %`]
      : [])
  ]
}

function storeProblems({ stores = [] }: ClusterAnswer): string[] {
  return stores.flatMap((one) =>
    [one.trouble ?? memberTrouble(one), spaceTrouble(one)].flatMap((text) =>
      text === null ? [] : `Store${stores.length > 1 ? ` ${one.store}` : ''}: ${short(text, 240)}`
    )
  )
}

function clusterProblems({ members, fragments, troubles }: ClusterAnswer): string[] {
  const nodes = members.flatMap(({ name, up, trouble, replicas }) => {
    const reason = up ? (trouble ?? replicas?.find((replica) => replica.trouble)?.trouble) : 'it does not answer'
    return reason ? `Node ${plain(name)}: ${short(reason, 200)}` : []
  })
  const leaderless = fragments.flatMap(({ fragment, leader }) => (leader === null ? fragment : []))
  if (leaderless.length > 0)
    return [...limited(nodes), `Fragments without a leader: ${short(leaderless.join(', '), 200)}`]
  // The gateway's own words, for whatever else it knows.
  return [...limited(nodes.length > 0 ? nodes : troubles.map(plain))]
}

/** One line for all with the same trouble. Numbers in messages differ from one to the next, so they do not count. */
function transactionProblems(title: string, listed: readonly TransactionSummary[], total = listed.length): string[] {
  const groups = Map.groupBy(listed, ({ application, name, trouble }) =>
    JSON.stringify([application, name, trouble.replace(/\d+/g, '#')])
  )
  const shown = [...groups.values()].slice(0, MAX_LINES)
  const lines = shown.map(([first, ...others]) => {
    const more = others.length === 0 ? '' : ` and ${others.length} more`
    return `${title}: ${nameOf(first!)}${more}. ${short(first!.trouble || first!.status, 200)}`
  })
  const rest = total - shown.flat().length
  return rest > 0 ? [...lines, `${title}: ${rest} more; see tx list`] : lines
}

function blockers(conflicts: Ranking | null, now: number): string[] {
  return (conflicts?.holders ?? []).flatMap(({ transaction, first, last, refusals, row }) =>
    transaction?.ended === null && last - first >= BLOCKING_MS && now - last <= BLOCKING_MS
      ? `Blocks others: ${nameOf(transaction)}. ${refusals} requests were refused, the last at row ${rowName(row)}`
      : []
  )
}

export function nameOf({ xid, name, application }: TransactionSummary): string {
  return `${plain(xid)} (${short(name, 40)} of ${short(application, 30)})`
}

function limited(lines: readonly string[]): readonly string[] {
  const rest = lines.length - MAX_LINES
  return rest > 1 ? [...lines.slice(0, MAX_LINES), `… and ${rest} more like this`] : lines
}
