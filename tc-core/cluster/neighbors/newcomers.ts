// After a failover of the store, a new peer may find the new primary long before the members do. To that peer, a store
// that has lost the members' records looks like a copy of their store. So the members tell the newcomer where their
// logs end, until they have looked for its name in their own store. Meanwhile the newcomer does not act on shorter
// logs.
import type { LinkConnection } from '../../link/link-connection.ts'
import type { ClusterFollower } from '../metadata/cluster-follower.ts'
import { type LogEnds, viewFrame } from '../metadata/view-frame.ts'

type Link = Pick<LinkConnection, 'send'>

export class Newcomers {
  readonly #cluster: Pick<ClusterFollower, 'log' | 'look'>
  readonly #ends: () => LogEnds
  /**
   * The latest newcomer on each link. Only a reading of the cluster log that began after its arrival settles whether it
   * is a member.
   */
  readonly #questions = new Map<Link, { readonly name: string }>()
  #isLooking = false

  constructor(cluster: Pick<ClusterFollower, 'log' | 'look'>, ends: () => LogEnds) {
    this.#cluster = cluster
    this.#ends = ends
  }

  /**
   * To be called when a node that is not a member has sent its view. A node does so before it joins, and again
   * afterwards.
   */
  add(link: Link, name: string): void {
    this.#questions.set(link, { name })
    this.#tell(link, this.#ends())
    if (!this.#isLooking) void this.#look()
  }

  delete(link: Link): void {
    this.#questions.delete(link)
  }

  /** To be called regularly: appends that were in flight may have been confirmed. */
  repeat(): void {
    for (const link of this.#questions.keys()) this.#tell(link, this.#ends())
  }

  async #look(): Promise<void> {
    this.#isLooking = true
    while (this.#questions.size > 0) {
      const questions = [...this.#questions]
      await this.#cluster.look(true)
      for (const [link, question] of questions) {
        if (this.#questions.get(link) !== question) continue
        this.#questions.delete(link)
        // If the newcomer is a member, it uses the same store, so our ends still apply to it.
        this.#tell(link, this.#cluster.log.state.members.has(question.name) ? this.#ends() : undefined)
      }
    }
    this.#isLooking = false
  }

  #tell(link: Link, ends: LogEnds | undefined): void {
    link.send(viewFrame(this.#cluster.log, '', ends))
  }
}
