// Connects a node to the cluster log: joins the cluster, makes the node act on every change, and reports when it is no
// longer a member.

import type { Logger } from '../../base/logger.ts'
import type { StoreFailure } from '../../base/store-failure.ts'
import { UnsupportedProtocol } from '../../link/protocol.ts'
import { damageIn } from '../../replication/damage.ts'
import { ClusterLog, type ClusterLogOptions } from './cluster-log.ts'
import type { ClusterEffect, Member } from './cluster-state.ts'
import { checkDefaultName } from './default-name.ts'
import { join, type PlacementRules } from './placement.ts'
import { isTransient } from './transient.ts'

export interface ClusterFollowerOptions extends Omit<ClusterLogOptions, 'onTrouble' | 'changed'> {
  readonly logger: Logger
  /**
   * Adapts the node to the current state of the cluster. If it throws, it is called again after the next look at the
   * log.
   */
  apply(): void
  /** The node is no longer a member. Called once; `apply` is not called again. */
  expelled(): void
}

type Phase =
  /**
   * What the log says of this node does not matter yet, because it may stem from an earlier process of the same name.
   */
  | { readonly kind: 'joining' }
  | { readonly kind: 'member'; readonly link: string }
  | { readonly kind: 'expelled'; readonly reason: string }

export class ClusterFollower {
  readonly log: ClusterLog
  readonly #options: ClusterFollowerOptions
  #phase: Phase = { kind: 'joining' }
  /** The version of the log that the node has acted on. */
  #applied = 0
  #isPolling = false
  /** Why the last call of the first store failed; null if it did not. */
  storeFailure: StoreFailure | null = null
  /** The log can be read but not understood, or the node cannot act on it. */
  #failure: string | null = null

  constructor(options: ClusterFollowerOptions) {
    this.#options = options
    this.log = new ClusterLog({
      ...options,
      onTrouble: (error) => this.#onTrouble(error),
      changed: () => this.#apply()
    })
  }

  get isMember(): boolean {
    return this.#phase.kind === 'member'
  }

  /** Why the node as a whole does not work; null when it does. */
  get trouble(): string | null {
    const isOutage = this.storeFailure !== null && this.#phase.kind !== 'expelled'
    return isOutage ? `the store: ${this.storeFailure?.message}` : this.ownTrouble
  }

  /** Like `trouble`, but ignores failures of the store. */
  get ownTrouble(): string | null {
    if (this.#phase.kind === 'expelled')
      return `${this.#phase.reason}: this process no longer takes part in the cluster`
    const joining = this.#phase.kind === 'joining' ? 'the node has not joined the cluster yet' : null
    return this.#failure ?? joining
  }

  /**
   * Resolves when the log names this node and the node has acted on it.
   * @param hasDefaultName the name must not take the place of another node on this host: then it rejects with NameTaken
   * @param founding further effects, if this node creates the cluster
   */
  async join(
    member: Omit<Member, 'role'>,
    rules: PlacementRules,
    learner?: boolean,
    hasDefaultName = false,
    founding: readonly ClusterEffect[] = []
  ): Promise<void> {
    await this.log.change((state) => {
      if (hasDefaultName) checkDefaultName(state.members, member)
      const effects = join(state, member, rules, learner, this.#options.protocol?.newest)
      return state.fragments === 0 ? [...effects, ...founding] : effects
    })
    this.#phase = { kind: 'member', link: member.link }
    this.#apply()
  }

  /** Reads the log before the node joins. False: it is damaged, and `trouble` says so. */
  async isReadable(): Promise<boolean> {
    const damage = await damageIn(this.log.readOn().then(() => this.log.refuseOldLogs()))
    if (damage) this.#failed('the cluster log cannot be read', damage)
    else this.#failure = null
    return !damage
  }

  /** For a timer: like `look`, unless the last such call still waits for the store. */
  poll(): void {
    if (this.#isPolling) return
    this.#isPolling = true
    void this.look().finally(() => (this.#isPolling = false))
  }

  /** Reads new records, and retries what failed. `toEnd`: see ClusterLog.readToEnd. */
  async look(toEnd = false): Promise<void> {
    try {
      await (toEnd ? this.log.readToEnd() : this.log.readOn())
      this.#apply()
    } catch (error) {
      if (this.#options.abandoned()) return
      // This node went back to an earlier version while the upgrade was being confirmed, so it cannot follow the
      // cluster any longer.
      if (error instanceof UnsupportedProtocol) this.#expel(error.message)
      else this.#failed('the cluster log cannot be read', error)
    }
  }

  /**
   * The only place where the log acts on the node. The log is read for many reasons (a regular look, a requested
   * change, even a refused one), and each reading may bring a change. So this compares versions and does not depend on
   * the reader.
   */
  #apply(): void {
    const { version } = this.log
    if (this.#phase.kind !== 'member' || this.#options.abandoned()) return
    const reason = this.#lostPlace(this.#phase.link)
    if (reason !== null) return this.#expel(reason)
    try {
      if (version !== this.#applied) this.#options.apply()
      this.#applied = version
      this.#failure = null
    } catch (error) {
      this.#failed('a change of the cluster cannot be applied', error)
    }
  }

  /**
   * Why this node lost its place; null when it has it. Two nodes of one name would depose each other forever, so the
   * earlier one leaves.
   */
  #lostPlace(link: string): string | null {
    const { node } = this.#options
    const member = this.log.state.members.get(node)
    // A peer that was removed while it was only paused joins again: see automation/repair.ts.
    if (!member && isTransient(node)) return null
    if (!member) return `the node ${node} was removed from the cluster`
    return member.link === link ? null : `another node has joined under the name ${node}`
  }

  #expel(reason: string): void {
    this.#phase = { kind: 'expelled', reason }
    this.#options.logger.error({ name: this.#options.node }, this.trouble!)
    this.#options.expelled()
  }

  #failed(what: string, error: unknown): void {
    const failure = `${what}: ${(error as Error).message}`
    if (failure !== this.#failure) this.#options.logger.error({ err: error }, what)
    this.#failure = failure
  }

  #onTrouble(trouble: StoreFailure | null): void {
    const previous = this.storeFailure
    this.storeFailure = trouble
    if ((trouble === null) === (previous === null)) return
    if (trouble === null) this.#options.logger.info({}, 'the store is back')
    else this.#options.logger.warn({ trouble: trouble.message }, 'the store fails')
  }
}
