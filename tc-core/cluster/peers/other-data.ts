// Nodes that link to this one and have other data: another cluster, or another generation of this one. Both sides would grant the same rows, so one
// steps aside for as long as they meet.
import type { LinkFrame } from '../../link/link-frames.ts'
import { generationOf, isSameOrigin } from '../../link/store-id.ts'
import type { ClusterLog } from '../metadata/cluster-log.ts'

interface Link {
  send(frame: LinkFrame): unknown
}

export class OtherData {
  readonly #log: ClusterLog
  readonly #wanted: string
  /** By the link on which it was told: the full id of a node's data. */
  readonly #nodes = new Map<Link, { readonly name: string; readonly id: string }>()

  /** @param wanted the option storeId */
  constructor(log: ClusterLog, wanted = '') {
    this.#log = log
    this.#wanted = wanted
  }

  /** @param id empty: the link is down, or the node has no data yet */
  set(link: Link, name: string, id: string): void {
    if (id === '') this.#nodes.delete(link)
    else this.#nodes.set(link, { name, id })
  }

  /** Those to nodes with other data. */
  get links(): Link[] {
    return [...this.#nodes.keys()].filter((link) => this.isOther(link))
  }

  isOther(link: Link): boolean {
    const id = this.#nodes.get(link)?.id
    return id !== undefined && this.#log.version > 0 && id !== this.#log.fullId
  }

  /** Why this node must lead nothing; null if it may. The smaller side yields, so one node with a wrong URL never stops the others. */
  get objection(): string | null {
    const { fullId: own, state, version } = this.#log
    if (version === 0 || generationOf(this.#wanted) > 0) return null
    const sides = Map.groupBy(this.#nodes.values(), ({ id }) => id)
    const namesOf = (id: string) => [...new Set(sides.get(id)?.map(({ name }) => name))]
    for (const id of sides.keys()) {
      if (id === own) continue
      const lead = namesOf(id).length - namesOf(own).length - 1
      const yields = isSameOrigin(id, own)
        ? (lead || generationOf(id) - generationOf(own)) > 0
        : // They count this node as a member, and its store has never heard of them.
          lead >= 0 && this.#wanted === '' && !namesOf(id).some((name) => state.members.has(name))
      if (yields)
        return `its store has the id ${own}, and that of ${namesOf(id).join(', ')} has ${id}: this node leads nothing. Correct the option kv where it names a wrong store, or one from before a restore`
    }
    return null
  }
}
