// Which node leads each fragment, according to the reports of all nodes.
import type { NodeLink } from './node-link.ts'

export class Leaders {
  readonly #links: ReadonlyMap<string, NodeLink>
  readonly #leaders = new Map<number, { readonly link: NodeLink; readonly term: number }>()
  /** The fragments that have had a leader. */
  readonly wereLed = new Set<number>()

  constructor(links: ReadonlyMap<string, NodeLink>) {
    this.#links = links
  }

  get hasAny(): boolean {
    return this.#leaders.size > 0
  }

  of(fragment: number): NodeLink | undefined {
    return this.#leaders.get(fragment)?.link
  }

  /**
   * The fragments that the node `only` says it leads, and those that are routed to it. Without `only`, the same for all
   * nodes, including routes to nodes that are gone.
   */
  fragmentsOf(only?: NodeLink): number[] {
    const reported = [...(only ? [only] : this.#links.values())].flatMap(({ terms }) => [...terms.keys()])
    const routed = [...this.#leaders].flatMap(([fragment, { link }]) => (!only || link === only ? fragment : []))
    return [...new Set([...reported, ...routed])]
  }

  /** The highest term wins, among the nodes of the cluster `born`. Returns false if the route was right already. */
  update(fragment: number, born: string): boolean {
    const before = this.#leaders.get(fragment)
    let best: typeof before
    for (const link of this.#links.values()) {
      const term = link.born === born ? link.terms.get(fragment) : undefined
      if (term !== undefined && (best === undefined || term > best.term)) best = { link, term }
    }
    if (best?.link === before?.link && best?.term === before?.term) return false
    if (!best) return this.#leaders.delete(fragment)
    this.#leaders.set(fragment, best)
    this.wereLed.add(fragment)
    // Requests to other nodes are retried, also if a former leader has already reported that it no longer leads.
    for (const link of this.#links.values()) if (link !== best.link) link.giveUp(fragment)
    return true
  }
}
