// The etcd engine, for clusters: etcd's v3 API over gRPC. Writes go through its consensus and reads ask its leader, so
// everything is linearizable.

import { SeataError } from '../../base/errors.ts'
import { SIZES } from '../../base/limits.ts'
import { LaneQueue } from '../common/lane-queue.ts'
import type { StoreProfile } from '../common/port.ts'
import {
  checkExpected,
  checkSize,
  chunked,
  type Expected,
  type Lane,
  type Storage,
  StorageError,
  type StoreMember,
  StoreUnavailable
} from '../common/port.ts'
import { readEtcdUrl } from './address.ts'
import { EtcdCluster, storageError } from './cluster.ts'
import { EtcdGroups } from './group-commit.ts'
import { EtcdFailure } from './member.ts'
import * as messages from './messages.ts'
import { RPC } from './messages.ts'

/** Time limit for a call, including retries (ms). */
const CALL_MS = 2000
/** How long opening waits for a cluster that is starting or electing (ms). */
const OPEN_MS = 5000
const OPEN_PAUSE_MS = 100
/** Maximum number of calls at the same time; further ones are refused. */
const MAX_CALLS = 1024
/** Keys per transaction. etcd allows 128 operations, and the answer has to arrive within the time limit of the call. */
const KEYS_AT_ONCE = 32
const DELETES_AT_ONCE = 128
/** Rejects with SEATA_STORE_OPEN_FAILED if no member answers until `signal` or for 5 s, or if the login is refused. */
export async function openEtcd(address: string, signal?: AbortSignal): Promise<Storage> {
  const parts = readEtcdUrl(address)
  const storage = new EtcdStorage(parts.url, new EtcdCluster(parts))
  try {
    await storage.connect(performance.now() + OPEN_MS, signal)
  } catch (error) {
    await storage.close()
    throw new SeataError('SEATA_STORE_OPEN_FAILED', [parts.url, (error as Error).message], error)
  }
  return storage
}

/** Whether at least one of the members may answer later. */
function mayAnswerLater(error: unknown): boolean {
  if (error instanceof StoreUnavailable) return true
  const { cause } = error as StorageError
  // One member was silent, for example at the login.
  if (cause instanceof EtcdFailure) return cause.isMemberFault
  return (
    cause instanceof AggregateError &&
    cause.errors.some((error) => !(error instanceof EtcdFailure) || error.isMemberFault)
  )
}

class EtcdStorage implements Storage {
  readonly url: string
  readonly profile: StoreProfile = {
    embedded: false,
    linearizableReads: true,
    quorumWrites: true,
    atomicAnchors: true,
    firstKey: (first, last) => this.#firstKey(first, last),
    primary: null
  }
  readonly maxValueBytes = SIZES.value
  readonly #cluster: EtcdCluster
  readonly #groups: EtcdGroups
  #calls = 0
  #closing: Promise<void> | null = null
  #onIdle = () => {}

  constructor(url: string, cluster: EtcdCluster) {
    this.url = url
    this.#cluster = cluster
    this.#groups = new EtcdGroups(cluster, SIZES.storeRequest)
  }

  /** Retries until `end` or `signal` while no member answers. Any answer is final, including a refusal. */
  async connect(end: number, signal?: AbortSignal): Promise<void> {
    for (;;) {
      try {
        return await this.#cluster.connect(performance.now() + CALL_MS)
      } catch (error) {
        if (!mayAnswerLater(error)) throw error
        if (signal?.aborted || performance.now() >= end)
          throw new StoreUnavailable((error as StorageError).message, { cause: error })
        await new Promise((resolve) => setTimeout(resolve, OPEN_PAUSE_MS))
      }
    }
  }

  lane(): Lane {
    return new EtcdLane(this)
  }

  #firstKey(first: string, last: string): Promise<string | null> {
    return this.run(new LaneQueue(), 'read', async (cluster, end) =>
      messages.keyIn(await cluster.call(RPC.range, messages.firstKeyRequest(first, last), true, end))
    )
  }

  async members(): Promise<StoreMember[][]> {
    const members = await this.#cluster.survey.members()
    await this.#cluster.followLeader()
    return members.length > 0 ? [members] : []
  }

  /** Runs a call and counts it until it has ended, which takes at most {@link CALL_MS}. */
  async run<T>(queue: LaneQueue, kind: 'read' | 'write', work: (cluster: EtcdCluster, end: number) => Promise<T>) {
    if (this.#closing) throw new StorageError('the store is closed')
    if (this.#calls >= MAX_CALLS) throw new StorageError(`${MAX_CALLS} calls wait for etcd, and that is the limit`)
    const end = performance.now() + CALL_MS
    this.#calls++
    try {
      await queue.enter(kind)
      try {
        return await work(this.#cluster, end)
      } finally {
        queue.leave(kind)
      }
    } catch (error) {
      // Invalid protobuf bytes cause a RangeError.
      throw storageError(error)
    } finally {
      if (--this.#calls === 0) this.#onIdle()
    }
  }

  setIfAbsent(queue: LaneQueue, key: string, value: Uint8Array, after?: Expected): Promise<boolean> {
    checkSize(value, SIZES.value)
    const request = messages.putIfAbsentRequest(key, value, after)
    return this.run(queue, 'write', (_, end) => this.#groups.write(key, request, end))
  }

  /** Waits for the calls in flight, which end within their time limit. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    if (this.#calls > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve))
    this.#cluster.close()
  }
}

class EtcdLane implements Lane {
  readonly #storage: EtcdStorage
  readonly #queue = new LaneQueue()

  constructor(storage: EtcdStorage) {
    this.#storage = storage
  }

  async setIfAbsent(key: string, value: Uint8Array, after?: Expected): Promise<boolean> {
    if (await this.#storage.setIfAbsent(this.#queue, key, value, after)) return true
    if (!after) return false
    // etcd does not say which of the conditions has failed.
    const [there, earlier] = await this.getMany([key, after.key])
    checkExpected(after, earlier!)
    if (!there) throw new StorageError(`${key} or ${after.key} has changed during the write`)
    return false
  }

  async set(key: string, value: Uint8Array): Promise<void> {
    checkSize(value, SIZES.value)
    const request = messages.putRequest(key, value)
    await this.#storage.run(this.#queue, 'write', (cluster, end) => cluster.call(RPC.put, request, false, end))
  }

  async delete(keys: readonly string[]): Promise<void> {
    const requests = chunked(keys, DELETES_AT_ONCE).map(messages.deletesRequest)
    await this.#storage.run(this.#queue, 'write', async (cluster, end) => {
      for (const request of requests) await cluster.call(RPC.txn, request, false, end)
    })
  }

  get(key: string): Promise<Buffer | null> {
    const request = messages.rangeRequest(key)
    return this.#storage.run(this.#queue, 'read', async (cluster, end) =>
      messages.valueIn(await cluster.call(RPC.range, request, true, end))
    )
  }

  getMany(keys: readonly string[]): Promise<(Buffer | null)[]> {
    const requests = chunked(keys, KEYS_AT_ONCE).map(messages.rangesRequest)
    return this.#storage.run(this.#queue, 'read', async (cluster, end) => {
      const values: (Buffer | null)[] = []
      for (const request of requests) {
        values.push(...messages.valuesIn(await cluster.call(RPC.txn, request, true, end)))
      }
      if (values.length !== keys.length)
        throw new StorageError(`etcd returned ${values.length} of ${keys.length} values`)
      return values
    })
  }
}
