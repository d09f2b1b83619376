// The stores of a cluster, and the store of each fragment's log, as part of the cluster log. Store 0 is the first one,
// which holds the cluster log.

import { str16, u8, u16, u53 } from '../../base/fields.ts'
import { type MessageOf, schema } from '../../base/schema.ts'

/**
 * Adds a further store, which gets the next number. It is recognized by `id` (see stores/identity.ts). `url` has no
 * login, and is only for operators and tools.
 */
export const StoreAdded = schema(20, 'storeAdded', { id: str16, url: str16 })
/**
 * The log of a new fragment is in this store for good, also if the fragment is removed and added again. Without this
 * effect it is in the first one.
 */
export const FragmentStored = schema(21, 'fragmentStored', { fragment: u16, store: u8 })
/** A restore has put the logs of all fragments into the first store. */
export const StoresMerged = schema(22, 'storesMerged', {})
/** See EtcdGroup. The lists are separated by commas. */
export const EtcdGroupChanged = schema(23, 'etcdGroupChanged', {
  group: u16,
  cluster: str16,
  nodes: str16,
  clients: str16
})

/**
 * See link/store-id.ts. Only a restore writes it, whatever the protocol: earlier versions cannot tell generations
 * apart, and so must refuse the store.
 */
export const Restored = schema(24, 'restored', { generation: u53 })

export const STORE_EFFECTS = [Restored, StoreAdded, FragmentStored, StoresMerged, EtcdGroupChanged] as const
export type StoreEffect = MessageOf<(typeof STORE_EFFECTS)[number]>

/** The id in a first store, if it has one. */
export const FIRST_STORE = 'first'

/** No store should get more than this many times its share of the load. */
const MAX_SHARE = 1.25

export interface AddedStore {
  readonly id: string
  readonly url: string
}

/** The members of a group of managed etcd: the fewest that survive a failure. */
export const GROUP_SIZE = 3

/** A group of managed etcd besides the first one; see plugin/managed-etcd/groups.ts. */
export interface EtcdGroup {
  /** The group's number, from 1 on. No number is used twice, because it names a folder. */
  readonly group: number
  /** The id of its etcd cluster; empty until that has all its members. */
  readonly cluster: string
  /** The nodes that run the group's members. Empty if the group was given up. */
  readonly nodes: readonly string[]
  /** `host:port` of its members. */
  readonly clients: readonly string[]
}

export function groupChanged({ nodes, clients, ...group }: EtcdGroup): StoreEffect {
  return { type: EtcdGroupChanged.code, ...group, nodes: nodes.join(), clients: clients.join() }
}

export class StoreLayout {
  /** 0 until the first restore. */
  generation = 0
  groups: EtcdGroup[] = []
  /** The stores from number 1 on. */
  readonly added: AddedStore[] = []
  /** The number of fragments that have ever existed. Each may have a log. */
  known = 0
  /** The value of `known` when the last store was added. */
  knownBefore = 0
  readonly byFragment = new Map<number, number>()

  apply(effect: StoreEffect): void {
    switch (effect.type) {
      case Restored.code:
        this.generation = effect.generation
        return
      case StoreAdded.code:
        this.added.push({ id: effect.id, url: effect.url })
        this.knownBefore = this.known
        return
      case FragmentStored.code:
        this.byFragment.set(effect.fragment, effect.store)
        return
      case StoresMerged.code:
        this.added.length = 0
        this.byFragment.clear()
        this.groups = this.groups.map(({ group }) => ({ group, cluster: '', nodes: [], clients: [] }))
        return
      case EtcdGroupChanged.code: {
        const { group, cluster, nodes, clients } = effect
        const split = (list: string) => (list === '' ? [] : list.split(','))
        this.groups[group - 1] = { group, cluster, nodes: split(nodes), clients: split(clients) }
      }
    }
  }

  get count(): number {
    return this.added.length + 1
  }

  /** The number of the store that has the log of a fragment. */
  of(fragment: number): number {
    return this.byFragment.get(fragment) ?? 0
  }

  /** By store: how many of the fragments below `total` it has. */
  counts(total: number): number[] {
    const counts = new Array<number>(this.count).fill(0)
    for (let fragment = 0; fragment < total; fragment++) counts[this.of(fragment)]!++
    return counts
  }

  /**
   * The lowest number of fragments, from `atLeast` on, with which all stores have equally many. Logs do not move, so a
   * new store has to catch up.
   * @param nodes the number of nodes. They share the load equally, so a fragment gets more load if its leader has fewer
   * fragments. One store may hold just these busier fragments, and must still stay within `MAX_SHARE`
   */
  evenCount(atLeast: number, nodes = 1): number {
    if (this.count === 1) return atLeast
    let total = this.count * Math.max(...this.counts(this.knownBefore), Math.ceil(atLeast / this.count))
    while (total > MAX_SHARE * (total - (total % nodes))) total += this.count
    return total
  }
}
