// A store that its process stops using once it has lost confirmed data. From then on every call fails with the reason,
// so nothing more is acknowledged, written or deleted, and whatever reports a failing store says why.

import type { Logger } from '../base/logger.ts'
import { type Lane, type Storage, type StorageError, StorageWrapper } from './common/port.ts'

export class FencedStorage extends StorageWrapper {
  protected readonly inner: Storage
  readonly #logger: Logger
  readonly #first: FencedStorage | undefined
  #error: StorageError | null = null

  /**
   * @param first the store with the cluster log, if this is another one. Its fence applies here too, because without
   * that log the homes of rows are unknown.
   */
  constructor(storage: Storage, logger: Logger, first?: FencedStorage) {
    super()
    this.#first = first
    this.inner = storage
    this.#logger = logger
  }

  /** Fences the store until the process ends, because only an operator can decide which data is valid. */
  readonly fence = (error: StorageError): void => {
    if (this.#error) return
    this.#error = error
    this.#logger.error(
      { store: this.url, reason: error.message },
      `the store has lost data: this process acknowledges nothing more${this.#first ? ' of its fragments' : ''}`
    )
  }

  lane(name: string): Lane {
    const lane = this.inner.lane(name)
    const first = this.#first ?? this
    const refusal = () => {
      const error = this.#error ?? first.#error
      return error && Promise.reject(error)
    }
    return {
      setIfAbsent: (key, value, after) => refusal() ?? lane.setIfAbsent(key, value, after),
      get: (key) => refusal() ?? lane.get(key),
      getMany: (keys) => refusal() ?? lane.getMany(keys),
      set: (key, value) => refusal() ?? lane.set(key, value),
      delete: (keys, cover) => refusal() ?? lane.delete(keys, cover)
    }
  }

  close(): Promise<void> {
    return this.inner.close()
  }
}
