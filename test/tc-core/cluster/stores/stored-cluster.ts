// A cluster on virtual time whose stores have letters for names. Each can be stopped, and its data can be changed.

import type { PlacementRules } from '../../../../tc-core/cluster/metadata/placement.ts'
import type { ClusterNodeOptions } from '../../../../tc-core/node/cluster-node.ts'
import { type Storage, StorageError } from '../../../../tc-core/storage/common/port.ts'
import { MemoryData } from '../../../../tc-core/storage/memory.ts'
import { withProfile } from '../../../support/profile.ts'
import { controlled } from '../../../support/storage.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

export class StoredCluster extends VirtualCluster {
  readonly stores = new Map<string, MemoryData>()
  /** The letters of stores that refuse all calls. With a node's number before it, only the calls of that node. */
  readonly down = new Set<string>()
  linearizableReads = true

  constructor(rules: Partial<PlacementRules> = {}) {
    super({ fragments: 4, replicas: 3, ...rules })
  }

  values(letter: string): Map<string, Buffer> {
    return this.#data(letter).values
  }

  #data(letter: string): MemoryData {
    if (!this.stores.has(letter)) this.stores.set(letter, new MemoryData())
    return this.stores.get(letter)!
  }

  storage(letter: string, number = 0): Storage {
    const before = () => {
      if (this.down.has(letter) || this.down.has(`${number}${letter}`)) throw new StorageError('connection refused')
    }
    return {
      ...withProfile(controlled(this.#data(letter), { before }), {
        embedded: false,
        linearizableReads: this.linearizableReads
      }),
      url: `test://${letter}`
    }
  }

  /** Starts a node. The first letter is its first store. */
  start(number: number, letters: string, more: Partial<ClusterNodeOptions> = {}) {
    const [storage, ...stores] = [...letters].map((letter) => this.storage(letter, number))
    return this.node(number, { storage: storage!, stores, ...more })
  }

  /** Starts a node for each list of stores and a gateway, and waits until the leads have settled. */
  async running(lists: readonly string[], more: Partial<ClusterNodeOptions> = {}) {
    const nodes = []
    for (const [i, letters] of lists.entries()) nodes.push(await this.start(i + 1, letters, more))
    await this.advance(3_000)
    const gateway = await this.gatewayTo(lists.map((_, i) => i + 1))
    await this.until(() => gateway.links.troubles().length === 0, 'a leader for every fragment')
    return { nodes, ...gateway }
  }

  /** The fragments that have records in a store. */
  fragmentsIn(letter: string): number[] {
    const found = [...this.values(letter).keys()].flatMap((key) => /^\{test:(\d+)\}:e:/.exec(key)?.[1] ?? [])
    return [...new Set(found.map(Number))].sort((a, b) => a - b)
  }
}
