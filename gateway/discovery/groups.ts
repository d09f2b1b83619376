// The groups that clients of Seata's discovery ask for: Java's settings call them clusters, in
// `service.vgroupMapping.<group>`. All have the same gateways, so a wrong name works as well, unless the option
// discoveryGroups lists the right ones. The log names what clients ask for.
import type { Logger } from '../../tc-core/base/logger.ts'
import type { Clock } from '../../tc-core/base/runtime.ts'
import type { ClientSession } from '../clients/client-session.ts'

/** Java's clients name no group in their first request, and go on with the one in its answer. */
export const DEFAULT_GROUP = 'default'

/** Names beyond these are served as well, but neither remembered nor logged. */
const MAX_ASKED = 1_000
/** Longer names are cut off where they are remembered. */
const MAX_NAME = 100
/** A wrong name is logged at most once in this time (ms), because its client keeps asking. */
const REPEAT_MS = 60_000

/** The transaction groups of the connected clients, which belong to these groups by the clients' own settings. */
export function transactionGroupsOf(sessions: Iterable<Pick<ClientSession, 'client' | 'closed'>>): string[] {
  const names = new Set<string>()
  for (const { client, closed } of sessions) if (client && !closed) names.add(client.transactionServiceGroup)
  return [...names].sort().slice(0, MAX_ASKED)
}

export interface DiscoveryGroupsOptions {
  /** The groups that are served, beside DEFAULT_GROUP. All others are refused, unless the list is empty. */
  readonly served: readonly string[]
  /** See transactionGroupsOf. */
  transactionGroups(): readonly string[]
  readonly logger: Pick<Logger, 'info' | 'warn'>
  readonly clock: Pick<Clock, 'steady'>
}

export class DiscoveryGroups {
  readonly #options: DiscoveryGroupsOptions
  readonly #served: ReadonlySet<string>
  /** When the log last named each group (ms). */
  readonly #asked = new Map<string, number>()

  constructor(options: DiscoveryGroupsOptions) {
    this.#options = options
    this.#served = new Set(options.served.length === 0 ? [] : [DEFAULT_GROUP, ...options.served])
  }

  /** Whether only some groups are served. */
  get areListed(): boolean {
    return this.#served.size > 0
  }

  /** The groups that are served. If all are, the groups that clients have asked for. */
  get names(): string[] {
    return [...(this.areListed ? this.#served : new Set([DEFAULT_GROUP, ...this.#asked.keys()]))].sort()
  }

  get transactionGroups(): readonly string[] {
    return this.#options.transactionGroups()
  }

  isServed(group: string): boolean {
    return !this.areListed || this.#served.has(group)
  }

  /**
   * A client asks for a group. Returns why it is refused, or null.
   * @param from address of the client
   */
  ask(group: string, from: string): string | null {
    const { logger, clock } = this.#options
    const name = group.slice(0, MAX_NAME)
    const isServed = this.isServed(group)
    const last = this.#asked.get(name)
    const now = clock.steady()
    const isNews = last === undefined ? this.#asked.size < MAX_ASKED : !isServed && now - last >= REPEAT_MS
    if (isNews) {
      this.#asked.set(name, now)
      if (isServed)
        logger.info({ group: name, from }, 'a client asks for the gateways of this group for the first time')
      else
        logger.warn(
          { group: name, from, served: this.names },
          'a client asks for a group that is not in discoveryGroups'
        )
    }
    return isServed ? null : `there is no group ${name} here, only ${this.names.join(', ')}`
  }
}
