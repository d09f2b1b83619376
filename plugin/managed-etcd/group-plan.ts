// Decides which nodes form the further groups of a managed etcd: pure functions of the cluster log.
import { MAX_STORES } from '../../tc-core/base/limits.ts'
import type { ClusterState } from '../../tc-core/cluster/metadata/cluster-state.ts'
import { type EtcdGroup, GROUP_SIZE } from '../../tc-core/cluster/metadata/store-layout.ts'

/** A node without a member in the first group, and the address that its member in a further one would have. */
export interface Spare {
  readonly name: string
  readonly client: string
}

type Cluster = Pick<ClusterState, 'members' | 'stores'>

function isPresent({ members }: Cluster, name: string): boolean {
  return (members.get(name)?.role ?? 'replaced') !== 'replaced'
}

/**
 * The nodes that may be spare: full members of the cluster that have no "seat", which is a place in a further group.
 */
export function unseated(cluster: Cluster): string[] {
  const seated = cluster.stores.groups.flatMap(({ nodes }) => nodes)
  return [...cluster.members.values()].flatMap(({ name, role }) =>
    role === 'member' && !seated.includes(name) ? name : []
  )
}

/** The groups with data that need another node. */
export function vacancies(cluster: Cluster): EtcdGroup[] {
  const isShort = ({ nodes }: EtcdGroup) => nodes.filter((name) => isPresent(cluster, name)).length < GROUP_SIZE
  return cluster.stores.groups.filter((group) => group.cluster !== '' && isShort(group))
}

/**
 * Whether the cluster has no spare nodes, so that free places go to nodes that already have a member in another group.
 * Groups are never removed, so this lets the cluster shrink. A spare node that is silent counts until it leaves.
 * @param first the names of the members of the first group
 */
export function lacksSpares({ members, stores }: Cluster, first: readonly string[]): boolean {
  const seated = [...first, ...stores.groups.flatMap(({ nodes }) => nodes)]
  return [...members.values()].every(
    ({ name, role }) => seated.includes(name) || role === 'draining' || role === 'learner'
  )
}

/**
 * Returns the emptied form of a group that has lost a node before it had data, so that its other nodes become spare
 * again. Null if there is none.
 */
export function dissolved(cluster: Cluster): EtcdGroup | null {
  const { groups } = cluster.stores
  const stuck = groups.find((group) => group.cluster === '' && group.nodes.some((name) => !isPresent(cluster, name)))
  return stuck ? { ...stuck, nodes: [], clients: [] } : null
}

/** The next group, if there are enough spare nodes that no other group needs. */
export function founded(cluster: Cluster, spares: readonly Spare[]): EtcdGroup | null {
  const { groups, count } = cluster.stores
  const free = spares.filter(({ name }) => unseated(cluster).includes(name)).slice(0, GROUP_SIZE)
  const stores = Math.max(count, groups.filter(({ nodes }) => nodes.length > 0).length + 1)
  // A draining node may soon leave its place to one of the spare nodes.
  if ([...cluster.members.values()].some(({ role }) => role === 'draining')) return null
  if (free.length < GROUP_SIZE || vacancies(cluster).length > 0 || stores >= MAX_STORES) return null
  return {
    group: groups.length + 1,
    cluster: '',
    nodes: free.map(({ name }) => name),
    clients: free.map(({ client }) => client)
  }
}
