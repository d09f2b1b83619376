// What a gateway knows about the cluster: its members and its fixed properties.
import { FIRST_LAYOUT, type Layout } from '../../tc-core/homes/lock-layout.ts'
import { OLDEST_PROTOCOL } from '../../tc-core/link/protocol.ts'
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
  /** All fragments, numbered from 0. */
  readonly total: number
  /** Fragments that take no new transactions. */
  readonly closed: readonly number[]
  /** Begins avoid fragments with more than this share of their limit (percent). */
  readonly growAbove: number
  /** The names under load control at this node. */
  readonly loadControl?: string
  /** See tc-core/homes/lock-homes.ts. */
  readonly lockParts: number
  /** The tables that have moved. */
  readonly layout: Layout
  /** See tc-core/link/protocol.ts. */
  readonly protocol: number
  /** The number of stores. */
  readonly stores: number
  readonly members: readonly {
    readonly name: string
    readonly link: string
    readonly http: string
    readonly role?: string
  }[]
}

/** What a gateway assumes until a node has told it of the cluster. */
export const NO_VIEW: ClusterView = {
  born: '',
  version: -1,
  fragments: 0,
  total: 0,
  closed: [],
  growAbove: 100,
  lockParts: 0,
  layout: FIRST_LAYOUT,
  protocol: OLDEST_PROTOCOL,
  stores: 1,
  members: []
}

/** Adds the generation to `born`. Nodes send it as a separate field. */
export function parseView(json: string): ClusterView {
  const { generation, ...view } = JSON.parse(json) as ClusterView & { generation?: number }
  return { ...view, born: withGeneration(view.born, generation) }
}
