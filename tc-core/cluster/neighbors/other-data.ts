// Nodes that link to this one and have other data: another cluster, or another generation of this one. Both sides would
// grant the same rows, so one steps aside for as long as they meet. If the cluster has gone on with another generation,
// this store is outdated, which is recorded in it.
import type { LinkFrame } from '../../link/link-frames.ts'
import { generationOf, isSameOrigin } from '../../link/store-id.ts'
import type { ClusterLog } from '../metadata/cluster-log.ts'
import { isTransient } from '../metadata/transient.ts'
import type { LogEnds, NodeData } from '../metadata/view-frame.ts'

/** Time for a node that has just started to hear from its own side too (ms). */
const OUTVOTED_MS = 5_000

interface Link {
  send(frame: LinkFrame): unknown
}

export class OtherData {
  readonly #log: ClusterLog
  readonly #wanted: string
  /** What each node has said about its data, by the link on which it did so. */
  readonly #nodes = new Map<Link, NodeData & { readonly name: string }>()
  #outvotedSince: number | null = null

  /** @param wanted the option storeId */
  constructor(log: ClusterLog, wanted = '') {
    this.#log = log
    this.#wanted = wanted
  }

  /** @param data null: the link is down */
  set(link: Link, name: string, data: NodeData | null): void {
    if (data?.id) this.#nodes.set(link, { ...data, name })
    else this.#nodes.delete(link)
  }

  /** The links to nodes with other data. */
  get links(): Link[] {
    return [...this.#nodes.keys()].filter((link) => this.isOther(link))
  }

  /** How far the node on this link has read the same cluster log; undefined if it has not said so. */
  versionAt(link: Link): number | undefined {
    return this.isOther(link) ? 0 : this.#nodes.get(link)?.version
  }

  /** Where the logs of that node end, as long as it may be using the same store: see newcomers.ts. */
  endsAt(link: Link): LogEnds | undefined {
    return this.isOther(link) ? undefined : this.#nodes.get(link)?.ends
  }

  isOther(link: Link): boolean {
    const id = this.#nodes.get(link)?.id
    return id !== undefined && this.#log.version > 0 && id !== this.#log.fullId
  }

  /** Why this node must lead nothing; null if it may. */
  get objection(): string | null {
    const other = this.#winner
    return (
      other &&
      `its store has the id ${this.#log.fullId}, and that of ${other.names.join(', ')} has ${other.id}: this node leads nothing. Correct the option kv where it names a wrong store, or one from before a restore`
    )
  }

  /**
   * The evidence that the cluster works on another copy of this data; null if there is none. Pointing all nodes at this
   * store would then lose that work. The others must outnumber all members that may still use this store, so a few
   * stray nodes cannot stop it. Call this regularly.
   */
  checkOutdated(now: number): string | null {
    const { fullId, state } = this.#log
    const other = this.#winner
    const remaining = [...state.members.keys()].filter((name) => !other?.names.includes(name))
    const isOutvoted = other !== null && isSameOrigin(other.id, fullId) && other.names.length > remaining.length
    this.#outvotedSince = isOutvoted ? (this.#outvotedSince ?? now) : null
    if (!isOutvoted || now - this.#outvotedSince! < OUTVOTED_MS) return null
    // Nodes that every gateway ignores have done nothing, and this store may have the only good data. A peer has its
    // own gateway.
    const others = [...this.#nodes.values()].filter(({ id }) => id === other.id)
    if (others.every(({ name, isUnused }) => isUnused && !isTransient(name))) return null
    return `${other.names.join(', ')} went on with the copy ${other.id}, and this one (${fullId}) lacks what they did`
  }

  /**
   * The side to which this node yields. That is the larger one, so one node with a wrong URL never stops the others.
   */
  get #winner(): { readonly id: string; readonly names: readonly string[] } | null {
    const { fullId: own, state, version } = this.#log
    if (version === 0) return null
    const rivals = [...this.#nodes.values()].filter(({ hasMoved }) => !hasMoved)
    const sides = Map.groupBy(rivals, ({ id }) => id)
    const namesOf = (id: string) => [...new Set(sides.get(id)?.map(({ name }) => name))]
    const isPinned = (id: string) => (id === own && this.#log.isPinned) || sides.get(id)?.some((node) => node.isPinned)
    // An operator has chosen this generation, so the size of its side does not matter.
    const replaces = (id: string, older: string) =>
      generationOf(id) > generationOf(older) && isPinned(id) && !isPinned(older)
    for (const id of sides.keys()) {
      if (id === own) continue
      const lead = namesOf(id).length - namesOf(own).length - 1
      const yields = isSameOrigin(id, own)
        ? replaces(id, own) || (!replaces(own, id) && (lead || generationOf(id) - generationOf(own)) > 0)
        : // The other nodes count this one as a member, but its store has never heard of them.
          lead >= 0 && this.#wanted === '' && !namesOf(id).some((name) => state.members.has(name))
      if (yields) return { id, names: namesOf(id) }
    }
    return null
  }
}
