// What a move would do, and its description for people.
import { shownResource } from '../../tc-core/link/shown-resource.ts'
import type { Member } from './shared-resources.ts'

export interface Plan {
  readonly unit: readonly Member[]
  /** The groups of the unit that are not at the new upstream yet. */
  readonly groups: readonly string[]
  /** The upstreams that they leave. */
  readonly from: readonly string[]
  /** The groups that were asked for, but whose transactions no gateway has seen. */
  readonly unseen: readonly string[]
  /** For how long gateways have learned which groups lock the same rows (ms). */
  readonly learnedFor: number
  /** The id of the last finished move. */
  readonly after: string
  /** The ids of gateways that have ended. */
  readonly dead: Set<string>
}

export function* describe({ unit, groups, from, unseen, learnedFor }: Plan, to: string): Generator<string, void> {
  for (const { group, because } of unit)
    yield because
      ? `${group} moves too: it locks rows of ${shownResource(because.resource)}, as ${because.group} does`
      : `${group} moves`
  for (const group of unseen) yield `no gateway has seen a transaction of ${group} yet: is the name right?`
  if (groups.length === 0) return yield `all of them are at ${to} already`
  const minutes = Math.round(learnedFor / 60_000)
  yield `from ${from.join(' and ')} to ${to}; which rows groups share was learned from the transactions of ${minutes} min`
}

/** For people. */
export function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(ms < 10_000 ? 1 : 0)} s`
}

/** The beginning of a sentence. */
export function transactionsAre(number: number): string {
  return number === 1 ? '1 transaction is' : `${number} transactions are`
}
