// What a gateway knows about the cluster: its members and its fixed properties.
import type { Layout } from '../../tc-core/homes/lock-layout.ts'
import { withGeneration } from '../../tc-core/link/store-id.ts'

/**
 * The cluster as a node reports it, see tc-core/cluster/metadata/cluster-state.ts. The highest version is the newest.
 */
export interface ClusterView {
  /** Identifies the cluster. It changes if the cluster is created again in an emptied store, or restored. */
  readonly born: string
  /** The node's store says that another copy of its data is in use. */
  readonly hasMoved?: boolean
  readonly version: number
  /** The fragments that the cluster was created with. */
  readonly fragments: number
  /** All fragments, numbered from 0. Nodes of the first release do not send it. */
  readonly total?: number
  /** Fragments that take no new transactions. */
  readonly closed?: readonly number[]
  /** Begins avoid fragments with more than this share of their limit (percent). */
  readonly growAbove?: number
  /** The names under load control at this node. Nodes before version 0.5 do not send them. */
  readonly loadControl?: string
  /** See tc-core/homes/lock-homes.ts. */
  readonly lockParts: number
  /** The tables that have moved. Nodes before version 0.3 do not send this. */
  readonly layout?: Layout
  /** See tc-core/link/protocol.ts. Nodes of the first release do not send it. */
  readonly protocol?: number
  /** The number of stores. Nodes before version 0.3 do not send it. */
  readonly stores?: number
  readonly members: readonly {
    readonly name: string
    readonly link: string
    readonly http: string
    readonly role?: string
  }[]
}

/** Adds the generation to `born`. Nodes send it as a separate field. */
export function parseView(json: string): ClusterView {
  const { generation, ...view } = JSON.parse(json) as ClusterView & { generation?: number }
  return { ...view, born: withGeneration(view.born, generation) }
}

export function totalOf({ total, fragments }: ClusterView): number {
  return total ?? fragments
}
