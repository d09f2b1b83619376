// A server starts no work on a store that one crash can rewind. The check ends for good once the store has passed it:
// a later change of its settings is the alert `store-unsafe`, and stops no payments.
import type { Logger } from '../base/logger.ts'
import { storeKindOf } from '../base/store-kinds.ts'
import type { Durable } from './common/durable.ts'
import { type Lane, type Storage, StorageWrapper, type StoreMember } from './common/port.ts'
import { openStorage } from './open.ts'

const ASK_MS = 1_000

/** Opens a store for a server, with the result of the check in `whyNotDurable`. Rejects as `openStorage` does. */
export async function openToServe(url: string, logger: Logger, signal?: AbortSignal): Promise<Storage> {
  const storage = await openStorage(url, signal)
  const claim = await claimIn(url)
  return claim === null || claim === 'no' ? storage : checked(storage, logger)
}

/**
 * What the URL says of a store whose durability depends on its settings. Null for the others, which flush each write
 * anyway, or are `memory:`, which promises nothing.
 */
export async function claimIn(url: string): Promise<Durable | null> {
  const kind = storeKindOf(url)
  if (kind?.isSql) return (await import('./sql/url.ts')).parseSqlUrl(url, 1).durable
  return kind?.name === 'redis' ? (await import('./redis/url.ts')).parseRedisUrl(url).durable : null
}

export const ONLY_TOLD =
  'durable=yes says that the store keeps its writes in a way that cannot be seen, and nothing has checked that'

export async function checked(storage: Storage, logger: Logger): Promise<Storage> {
  const why = whyNotDurable(storage.url, await storage.members!()!)
  if (why === null) return storage
  logger.error({ code: 'SEATA_STORE_NOT_DURABLE' }, `no transaction begins, because ${why}`)
  return new WaitingStorage(storage, why, logger)
}

/** The settings of a store with which one crash loses confirmed writes, and the cure; null if there are none. */
export function lazySettings(url: string, lazy: readonly string[]): string | null {
  if (lazy.length === 0) return null
  const settings = [...new Set(lazy)].join('; ')
  return `one crash can rewind the store ${url} (${settings}): change that, or accept the risk with durable=no in its URL`
}

/** One member of each shard must have told its settings. Waiting for all would stop a start while a spare is down. */
function whyNotDurable(url: string, shards: readonly (readonly StoreMember[])[]): string | null {
  const isKnown = shards.length > 0 && shards.every((members) => members.some(({ lazy }) => lazy !== undefined))
  const lazy = shards.flat().flatMap(({ lazy = [] }) => lazy)
  return lazySettings(url, lazy) ?? (isKnown ? null : `the store ${url} has not told its settings yet`)
}

/** A store that has failed the check. It is asked again until it passes. */
class WaitingStorage extends StorageWrapper {
  protected readonly inner: Storage
  readonly #logger: Logger
  readonly #timer = setInterval(() => void this.members(), ASK_MS).unref()
  #why: string | null
  #asking: Promise<StoreMember[][]> | undefined

  constructor(inner: Storage, why: string, logger: Logger) {
    super()
    this.inner = inner
    this.#why = why
    this.#logger = logger
  }

  override get whyNotDurable(): string | null {
    return this.#why
  }

  /** Callers share a round, because two rounds at once would replace each other's connections. */
  override members(): Promise<StoreMember[][]> {
    return (this.#asking ??= this.inner.members!()!.then((shards) => {
      this.#asking = undefined
      if (this.#why !== null) this.#checkAgain(shards)
      return shards
    }))
  }

  #checkAgain(shards: StoreMember[][]): void {
    this.#why = whyNotDurable(this.url, shards)
    if (this.#why !== null) return
    clearInterval(this.#timer)
    this.#logger.info({ store: this.url }, 'the store is durable now, and transactions begin')
  }

  lane(name: string): Lane {
    return this.inner.lane(name)
  }

  close(): Promise<void> {
    clearInterval(this.#timer)
    return this.inner.close()
  }
}
