// Merges the reports of all replicas of a service, whichever gateways have got them, and finds the problems in them.

import { flag, list, object, oneOf, orNull, text, whole } from '../../tc-core/base/json-schema.ts'
import {
  type Example,
  type Heard,
  LEFTOVER_KINDS,
  type LeftoverKind,
  REPORT_MS,
  type ServiceState
} from '../../tc-core/wire/leftovers.ts'
import { advise } from './advice.ts'
import { type Finding, found } from './finding.ts'
import type { Kind } from './kinds.ts'

/** An older report counts only if no replica has sent a newer one (ms). */
const FRESH_MS = 2.5 * REPORT_MS
/** The most services in a status. Those with leftovers come first. */
export const MAX_SERVICES = 200

/** The most sources that a problem names beside the oldest. */
const MAX_OTHERS = 3

export const PROBLEM_OF = { messages: 'unsent-messages', branches: 'old-branches' } as const satisfies Record<
  LeftoverKind,
  Kind
>

const EXAMPLE = object(
  { id: text('The key of a message, or the XID of a branch'), error: text('Why it is still there') },
  'An example',
  { xid: text('The transaction that has scheduled a message, or has begun its chain') }
)
const LEFTOVERS = object(
  {
    kind: oneOf(
      LEFTOVER_KINDS,
      'messages: not sent a minute after they were due. branches: XA branches that are prepared as long'
    ),
    source: text('The name of the messages, or the resource id'),
    count: orNull(whole('At least this many; null if the service cannot tell')),
    oldestMs: whole('The oldest was at least this old'),
    examples: list(EXAMPLE, 'The oldest ones'),
    heardMsAgo: whole('The age of the report')
  },
  'What is left over in one outbox or database',
  { stopped: whole('How many of the messages wait for an operator; missing if the service does not tell') }
)
export const SERVICES = list(
  object(
    {
      application: text('The application id'),
      reports: flag('False if nothing is known, as of a service in Java'),
      leftovers: list(LEFTOVERS, 'One for each outbox and XA database')
    },
    'A service'
  ),
  `What services report, at most ${MAX_SERVICES}`
)

const hasLeftovers = ({ leftovers }: ServiceState): boolean => leftovers.some(({ count }) => count)

/** One item for each application. The result can be merged again. */
export function mergeServices(states: readonly ServiceState[]): ServiceState[] {
  const merged = Array.from(
    Map.groupBy(states, ({ application }) => application),
    ([application, replicas]) => {
      const all = replicas.flatMap(({ leftovers }) => leftovers)
      const bySource = Map.groupBy(all, ({ kind, source }) => `${kind} ${source}`)
      return {
        application,
        reports: replicas.some(({ reports }) => reports),
        leftovers: Array.from(bySource.values(), best)
      }
    }
  )
  const rank = (service: ServiceState) => Number(hasLeftovers(service))
  return merged.sort((a, b) => rank(b) - rank(a) || a.application.localeCompare(b.application))
}

/** The same, as far as it fits into a status. */
export const listedServices = (states: readonly ServiceState[]): ServiceState[] =>
  mergeServices(states).slice(0, MAX_SERVICES)

/**
 * Replicas see the same database, so their counts are not added. The highest counts, because a replica that has just
 * started has not seen a branch for long.
 */
function best(same: readonly Heard[]): Heard {
  const known = same.filter(({ count }) => count !== null).sort((a, b) => a.heardMsAgo - b.heardMsAgo)
  const fresh = known.filter(({ heardMsAgo }) => heardMsAgo <= FRESH_MS)
  return fresh.sort((a, b) => b.count! - a.count! || b.oldestMs - a.oldestMs)[0] ?? known[0] ?? same[0]!
}

/** The sum over a service's sources of one kind; null if it has none, or if nothing is known. */
export function totalOf({ leftovers }: ServiceState, kind: LeftoverKind) {
  const all = leftovers.filter((one) => one.kind === kind).sort((a, b) => b.oldestMs - a.oldestMs)
  const count = all.reduce((sum, one) => sum + (one.count ?? 0), 0)
  const isKnown = count > 0 || (all.length > 0 && all.every((one) => one.count === 0 && one.heardMsAgo <= FRESH_MS))
  const stopped = all.reduce((sum, one) => sum + (one.stopped ?? 0), 0)
  const [oldest = all[0]!, ...others] = all.filter((one) => one.count)
  return isKnown ? { count, stopped, oldest, others } : null
}

/** Whether anything about a service is not known. */
export function isUnknown(service: ServiceState): boolean {
  return !service.reports || service.leftovers.some(({ count, heardMsAgo }) => count === null || heardMsAgo > FRESH_MS)
}

const withError = (name: string, error: string | undefined) => (error ? `${name} (${error})` : name)

/** The id of a message from `send` is a hash of the app's key, which tells operators nothing. Other ids have the XID. */
const exampleText = ({ id, error, xid = id.startsWith('sent:') ? '…' : id }: Example) => withError(xid, error)

/** Names further sources of leftovers beside the oldest one, because each of them may have another cause. */
function named(others: readonly Heard[]): string {
  const some = others
    .slice(0, MAX_OTHERS)
    .map(({ source, examples: [first] }) => withError(source, [first?.xid, first?.error].filter(Boolean).join(': ')))
  return [...some, ...(others.length > MAX_OTHERS ? ['…'] : [])].join(', ')
}

export function serviceProblems(services: readonly ServiceState[]): Finding[] {
  // If even the last service of a full list has leftovers, others may not have fitted.
  const isCut = services.length === MAX_SERVICES && hasLeftovers(services.at(-1)!)
  return services.flatMap((service) =>
    LEFTOVER_KINDS.flatMap((kind) => {
      const total = totalOf(service, kind)
      if (!total?.count) return []
      const { source, oldestMs, examples, heardMsAgo } = total.oldest
      return found(PROBLEM_OF[kind], `service ${service.application}`, {
        count: total.count,
        source,
        minutes: Math.floor(oldestMs / 60_000),
        examples: examples.map(exampleText).join(', '),
        ...(total.others.length > 0 && { others: named(total.others) }),
        silent: heardMsAgo > FRESH_MS ? Math.round(heardMsAgo / 1_000) : '',
        ...(total.stopped > 0 && { stopped: total.stopped }),
        ...(total.stopped === total.count && { advice: advise('stopped-messages') }),
        ...(isCut && { hasMore: 1 })
      })
    })
  )
}
