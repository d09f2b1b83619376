// Nodes that link to this one and have other data: another cluster, or another generation of this one. Both sides would grant the same rows, so one
// steps aside for as long as they meet.
import type { LinkFrame } from '../../link/link-frames.ts'
import { generationOf, isSameOrigin } from '../../link/store-id.ts'
import type { ClusterLog } from '../metadata/cluster-log.ts'

interface Link {
  send(frame: LinkFrame): unknown
}

interface Data {
  /** The full id; empty if the node has no data yet. */
  readonly id: string
  readonly isPinned: boolean
}

export class OtherData {
  readonly #log: ClusterLog
  readonly #wanted: string
  /** By the link on which it was told. */
  readonly #nodes = new Map<Link, Data & { readonly name: string }>()

  /** @param wanted the option storeId */
  constructor(log: ClusterLog, wanted = '') {
    this.#log = log
    this.#wanted = wanted
  }

  /** @param data null: the link is down */
  set(link: Link, name: string, data: Data | null): void {
    if (data?.id) this.#nodes.set(link, { ...data, name })
    else this.#nodes.delete(link)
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
    if (version === 0) return null
    const sides = Map.groupBy(this.#nodes.values(), ({ id }) => id)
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
        : // They count this node as a member, and its store has never heard of them.
          lead >= 0 && this.#wanted === '' && !namesOf(id).some((name) => state.members.has(name))
      if (yields)
        return `its store has the id ${own}, and that of ${namesOf(id).join(', ')} has ${id}: this node leads nothing. Correct the option kv where it names a wrong store, or one from before a restore`
    }
    return null
  }
}
