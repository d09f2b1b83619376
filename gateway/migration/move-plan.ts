// What a move would do, and its description for people.
import { QUIET_MS } from '../../tc-core/link/group-state.ts'
import { shownResource } from '../../tc-core/link/shown-resource.ts'
import type { OpenTransactions } from '../java/open-transactions.ts'
import type { Member } from './shared-resources.ts'

export interface Plan {
  readonly unit: readonly Member[]
  /** The groups of the unit that are not at the new upstream yet. */
  readonly groups: readonly string[]
  /** The upstreams that they leave. */
  readonly from: readonly string[]
  /** Those of them that all other groups have left before. Nobody asks them for anything afterwards, so they have to finish all their work. */
  readonly retiring: readonly string[]
  /** The groups that were asked for, but whose transactions no gateway has seen. */
  readonly unseen: readonly string[]
  /** For how long gateways have learned which groups lock the same rows (ms). */
  readonly learnedFor: number
  /** The id of the last finished move. */
  readonly after: string
  /** The ids of gateways that have ended. */
  readonly dead: Set<string>
}

/** Whether a name among the groups of a move is that of Java servers. */
export function isUpstream(name: string): boolean {
  return /^java:\w+:\/\//i.test(name)
}

export function* describe({ unit, groups, from, unseen, learnedFor }: Plan, to: string): Generator<string, void> {
  for (const { group, because } of unit)
    yield because
      ? `${group} moves too: it locks rows of ${shownResource(because.resource)}, as ${because.group} does`
      : isUpstream(group)
        ? `all groups of ${group} move`
        : `${group} moves`
  for (const group of unseen) yield `no gateway has seen a transaction of ${group} yet: is the name right?`
  if (groups.length === 0) return yield `all of them are at ${to} already`
  const minutes = Math.round(learnedFor / 60_000)
  yield `from ${from.join(' and ')} to ${to}; which rows groups share was learned from the transactions of ${minutes} min`
}

/**
 * How long new transactions will wait. A transaction mostly needs about as long again as it has been open. Nobody can see whether its application has
 * abandoned it, so the timeout is only named as the worst case.
 * @param asking how long it took to find the open transactions (ms). A move has to ask once more when they have ended
 */
export function* forecast(found: OpenTransactions, asking: number, patience: number): Generator<string, void> {
  const { open, oldest, wait, xids } = found
  const expected = oldest + asking
  const cancelled = `the move is cancelled after ${seconds(patience)}`
  if (open === 0 && asking < QUIET_MS) return yield 'no transaction is open, so new ones will hardly wait'
  if (open > 0) yield `${transactionsAre(open)} open, the oldest for ${seconds(oldest)}: ${xids.join(', ')}`
  if (asking >= QUIET_MS) yield `it takes ${seconds(asking)} to find out which transactions are open`
  if (expected > patience) return yield `new transactions may wait so long that ${cancelled}`
  yield `new transactions will wait for about ${seconds(expected)}`
  if (wait <= expected) return
  const worst = wait > patience ? cancelled : `they wait for ${seconds(wait)}`
  yield `if an application has abandoned one of these until its timeout, ${worst}`
}

/** For people. */
export function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(ms < 10_000 ? 1 : 0)} s`
}

/** The beginning of a sentence. */
export function transactionsAre(number: number): string {
  return number === 1 ? '1 transaction is' : `${number} transactions are`
}
