// A store that the cluster log names, as replicas use it. Its calls fail unless the node has found a store with its id,
// and that store still has the id.

import type { StoreFailure } from '../../base/store-failure.ts'
import { Keys } from '../../replication/keys.ts'
import {
  type Expected,
  type Lane,
  NO_PROMISES,
  StorageError,
  type StorageProperties,
  StorageWrapper,
  ValueMissing
} from '../../storage/common/port.ts'
import type { AddedStore } from '../metadata/store-layout.ts'
import type { GivenStore } from './given-store.ts'
import { orDamaged } from './identity.ts'

export class FurtherStore extends StorageWrapper {
  readonly id: string
  /** Set once: calls to one store keep their order only on one connection. */
  given: GivenStore | null = null
  /** Why `given` is null. */
  absence: StoreFailure = { kind: 'unreachable', message: 'the node is looking for it' }
  readonly #url: string
  /** The anchor of writes that have no other, such as the first record of a log. */
  readonly #anchor: Expected

  constructor({ id, url }: AddedStore, cluster: string) {
    super()
    this.id = id
    this.#url = url
    this.#anchor = { key: new Keys(cluster, 'meta').storeId, prefix: Buffer.from(id.slice(0, -1)) }
  }

  protected get inner(): StorageProperties {
    return this.given?.storage ?? { url: this.#url, profile: NO_PROMISES, maxValueBytes: 0 }
  }

  /** Why the store must not be used; null if it may. */
  get refusal(): StoreFailure | null {
    if (!this.given) return this.absence
    return this.given.identity?.id === this.id ? null : this.#emptied
  }

  get #emptied(): StoreFailure {
    return {
      kind: 'data',
      message: `it no longer has the id ${this.id}: it was emptied, or is another one${orDamaged('store-id')}`
    }
  }

  lane(name: string): Lane {
    let opened: Lane | undefined
    const lane = () => {
      const { refusal } = this
      if (refusal !== null) throw new StorageError(refusal.message, refusal)
      return (opened ??= this.given!.storage.lane(name))
    }
    // The identity is read only once a second. Meanwhile a new replica could take an emptied store for an empty log,
    // and begin to write it.
    const begin = (key: string, value: Uint8Array) =>
      lane()
        .setIfAbsent(key, value, this.#anchor)
        .catch((error) =>
          Promise.reject(error instanceof ValueMissing ? new StorageError(this.#emptied.message, this.#emptied) : error)
        )
    return {
      setIfAbsent: async (key, value, after) => (after ? lane().setIfAbsent(key, value, after) : begin(key, value)),
      get: async (key) => lane().get(key),
      getMany: async (keys) => lane().getMany(keys),
      set: async (key, value) => lane().set(key, value),
      delete: async (keys, cover) => lane().delete(keys, cover)
    }
  }

  /** Does nothing, because the code that has opened the given store closes it. */
  async close(): Promise<void> {}
}
