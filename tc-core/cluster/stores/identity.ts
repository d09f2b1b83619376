// Tells the stores of a cluster apart by two keys, so that neither the order of their URLs nor their addresses matter.
// Without that, a wrong or emptied store would look like one in which the logs are still empty. The id is written
// before the cluster log names the store, the owner before it is used.

import { SeataError } from '../../base/errors.ts'
import { generationOf, isSameOrigin, storeIdOf } from '../../link/store-id.ts'
import { Keys } from '../../replication/keys.ts'
import type { Lane, Storage } from '../../storage/common/port.ts'
import type { ClusterLog } from '../metadata/cluster-log.ts'
import { type HaltReport, reportsIn } from '../metadata/halt.ts'
import { FIRST_STORE } from '../metadata/store-layout.ts'

/** What a store says about itself. Empty: the key is missing. */
export interface Identity {
  readonly id: string
  /** The full id of the cluster that uses the store. */
  readonly owner: string
  /** The store has a cluster log, or is about to get one. */
  readonly isFirst: boolean
  readonly reports: readonly HaltReport[]
}

/** Rejects with StorageError. */
export async function readIdentity(lane: Lane, cluster: string): Promise<Identity> {
  const keys = new Keys(cluster, 'meta')
  const [note, id, owner, record] = await lane.getMany([keys.halt, keys.storeId, keys.storeOwner, keys.entry(1)])
  return {
    id: String(id ?? ''),
    owner: String(owner ?? ''),
    isFirst: record !== null || String(id) === FIRST_STORE,
    reports: reportsIn(note, keys)
  }
}

/** Why the cluster with the id `owner` must not use a store as a further one; null if it may. */
export function refusalOf(identity: Identity, owner: string): string | null {
  if (identity.isFirst) return 'it is the first store of a cluster, which belongs in the option kv'
  if (identity.owner === '' || identity.owner === owner) return null
  if (isSameOrigin(identity.owner, owner)) {
    const [age, option] =
      generationOf(identity.owner) < generationOf(owner) ? ['an earlier', 'stores'] : ['a later', 'kv']
    return `it has ${age} generation (${identity.owner}) than the first store (${owner}), so the option ${option} still names a store from before a restore`
  }
  const own =
    owner === '' ? 'the first store is empty' : `the first store has the id ${owner}${orDamaged('store-owner')}`
  return `it belongs to the cluster with the id ${identity.owner}, and ${own}`
}

export const orDamaged = (key: string): string =>
  `. If only its key ${key} is damaged, see docs/guides/operate/damage.md`

/** Nodes write a missing owner themselves, but never replace a value, not even an empty one. */
export const lacksOwner = (owner: string): string =>
  `it does not have its owner ${owner} yet${orDamaged('store-owner')}`

export function newStoreId(random: bigint): string {
  return storeIdOf(random.toString(16))
}

/** Why a store of the cluster log is among none of those that were given. */
export function notFound(id: string): string {
  return `no store in the option stores has its id ${id}: it is not listed, was emptied, or is another one${orDamaged('store-id')}`
}

/**
 * For tools: all stores of a cluster by their numbers. Rejects with SEATA_STORE_REFUSED if one is missing.
 * @param log has been read from `first`
 */
export async function findStores(
  log: Pick<ClusterLog, 'state' | 'fullId'>,
  first: Storage,
  further: readonly Storage[],
  identityOf: (storage: Storage) => Promise<Identity>
): Promise<Storage[]> {
  const identities = await Promise.all(further.map(identityOf))
  const found = log.state.stores.added.map(({ id, url }) => {
    const at = identities.findIndex((identity) => identity.id === id)
    const refusal = at < 0 ? notFound(id) : refusalOf(identities[at]!, log.fullId)
    if (refusal !== null) throw new SeataError('SEATA_STORE_REFUSED', [url, refusal])
    return further[at]!
  })
  return [first, ...found]
}
