// Tells a process that has not joined a store whether the store was ever used, and who uses it now.
import { StoreCalls } from '../backup/store-calls.ts'
import { readState } from '../backup/stored-state.ts'
import { systemRuntime } from '../base/runtime.ts'
import { Keys } from '../replication/keys.ts'
import { probe } from '../replication/liveness-probe.ts'
import type { Lane, Storage } from '../storage/common/port.ts'
import { openStorage } from '../storage/open.ts'

export const FOLDER_BEAT_MS = 500
/** A leader looks for probes every two seconds (ms). */
const SILENT_MS = 5_000
const POLL_MS = 100

/** All calls may reject with the errors of the store. */
export class StoreUse {
  readonly #storage: Storage
  readonly #lane: Lane
  readonly #cluster: string
  /** The heartbeat of a server that should use this store, but keeps its transactions in a folder. */
  readonly #folderKey: string
  #beats = 0
  #question: number | undefined

  constructor(storage: Storage, cluster: string) {
    this.#storage = storage
    this.#lane = storage.lane('meta')
    this.#cluster = cluster
    this.#folderKey = new Keys(cluster, 'folder').alive
  }

  static async open(kv: string, cluster: string): Promise<StoreUse> {
    return new StoreUse(await openStorage(kv), cluster)
  }

  hasCluster(): Promise<boolean> {
    return this.#hasLog('meta')
  }

  async #hasLog(name: string): Promise<boolean> {
    return (await this.#lane.get(new Keys(this.#cluster, name).entry(1))) !== null
  }

  /** Whether any transaction was ever stored here. A move of a transaction group counts too. */
  async hasHeldTransactions(): Promise<boolean> {
    const calls = new StoreCalls(this.#cluster, systemRuntime)
    const log = calls.clusterLog(this.#storage, 'start')
    await log.readOn()
    for (let fragment = 0; fragment < Math.max(1, log.state.stores.known); fragment++) {
      const { state } = await readState(calls.access(this.#storage, fragment), fragment)
      if (state.lastSequence > 0 || state.outcomes.size > 0) return true
    }
    return this.#hasLog('groups')
  }

  async hasLeader(): Promise<boolean> {
    return (await this.hasCluster()) && happens(() => this.hasLeaderAnswered())
  }

  /** Whether a leader has answered a probe since the first call of this method. */
  async hasLeaderAnswered(): Promise<boolean> {
    const question = await probe(this.#lane, new Keys(this.#cluster, 0).alive)
    return question > (this.#question ??= question)
  }

  async hasFolderServer(): Promise<boolean> {
    const first = await this.#lane.get(this.#folderKey)
    if (first === null) return false
    if (await happens(async () => (await this.#lane.get(this.#folderKey))?.equals(first) === false)) return true
    // Delete the stale heartbeat, so that later starts need not wait for it.
    await this.#lane.delete([this.#folderKey])
    return false
  }

  /** Resolves with false if another server has written the heartbeat since the last call. */
  async beatAsFolderServer(id: string): Promise<boolean> {
    const last = await this.#lane.get(this.#folderKey)
    if (this.#beats > 0 && last && !String(last).startsWith(id)) return false
    await this.#lane.set(this.#folderKey, Buffer.from(`${id}:${this.#beats}`))
    this.#beats++
    return true
  }

  async close(): Promise<void> {
    if (this.#beats > 0) await this.#lane.delete([this.#folderKey]).catch(() => {})
    await this.#storage.close()
  }
}

async function happens(condition: () => Promise<boolean>): Promise<boolean> {
  for (let waited = 0; waited < SILENT_MS; waited += POLL_MS) {
    if (await condition()) return true
    await systemRuntime.sleep(POLL_MS)
  }
  return false
}
