// The node that currently leads, as far as we know. All connections of a store share this.
import type { StoreFailure, StoreFailureKind } from '../../base/store-failure.ts'

export class Leader {
  readonly #given: readonly string[]
  #nodes: readonly string[]
  readonly #follow: boolean
  #index: number
  /** The node to use. */
  node: string
  /** Null after a successful answer. */
  lastFailure: StoreFailure | null = null

  /**
   * @param follow false: ignore a leader that this node names, because reads count as linearizable only while this node
   * is the only copy
   */
  constructor(nodes: readonly string[], node: string, follow: boolean) {
    this.#given = nodes
    this.#nodes = nodes
    this.#follow = follow
    this.#index = nodes.indexOf(node)
    this.node = node
  }

  /** Nodes that the store has named. They are tried after the given ones. */
  setFurtherNodes(nodes: readonly string[]): void {
    this.#nodes = [...new Set([...this.#given, ...nodes])]
  }

  /**
   * Node `from` says that `to` leads. This is ignored if `from` is no longer in use, or an outdated view would replace
   * a newer one.
   */
  redirect(from: string, to: string, reason: string): void {
    if (!this.#follow) return this.tryNext(from, `${reason} (name all nodes of a cluster in its URL)`)
    if (to === from) return this.tryNext(from, reason)
    this.lastFailure = { kind: 'unreachable', message: `${from}: ${reason}` }
    if (from === this.node) this.node = to
  }

  /**
   * Node `from` does not lead or does not answer, so use the next one in the list. A node outside the list, named by
   * mistake, does not reset the order.
   */
  tryNext(from: string, reason: string, kind: StoreFailureKind = 'unreachable'): void {
    this.lastFailure = { kind, message: `${from}: ${reason}` }
    for (let i = 0; i < this.#nodes.length && this.node === from; i++) {
      this.#index = (this.#index + 1) % this.#nodes.length
      this.node = this.#nodes[this.#index]!
    }
  }

  /** After a failure, `node` is only the next one to try. */
  isKnownToLead(node: string): boolean {
    return node === this.node && (this.lastFailure === null || this.#nodes.length === 1)
  }

  clearFailure(): void {
    this.lastFailure = null
  }
}
