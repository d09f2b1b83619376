// The options of a gateway's links to the nodes.
import type { Logger } from '../../tc-core/base/logger.ts'
import type { Runtime } from '../../tc-core/base/runtime.ts'
import type { OwnNode } from '../../tc-core/link/contract.ts'

export interface LinksOptions {
  /** `host:port` of some nodes. They report the others. */
  readonly nodes: readonly string[]
  readonly cluster: string
  /** If not empty, nodes whose store has another id are not used. */
  readonly storeId?: string
  /** The name of this gateway, for people. */
  readonly name: string
  readonly logger: Logger
  /** The key of the cluster; empty or undefined if there is none. */
  readonly key?: string
  /** Another key that is accepted too, while the cluster changes its key. */
  readonly acceptedKey?: string
  readonly runtime?: Runtime
  /** The node in the same process; undefined if there is none. */
  readonly ownNode?: OwnNode
  /** Only for tests: the newest protocol that this gateway supports. */
  readonly newestProtocol?: number
}
