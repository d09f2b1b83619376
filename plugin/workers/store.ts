// The store of several workers: the primary opens it, and serves it to them.
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Logger } from '../../tc-core/base/logger.ts'
import { bootstrap } from '../../tc-core/cluster/metadata/bootstrap.ts'
import { whenStoreAnswers } from '../../tc-core/node/open-store.ts'
import { untilVacant } from '../../tc-core/node/vacancy.ts'
import type { Storage } from '../../tc-core/storage/common/port.ts'
import { openToServe } from '../../tc-core/storage/durability.ts'
import { lockFolder } from '../../tc-core/storage/shared/folder-lock.ts'
import { serveStorage } from '../../tc-core/storage/shared/server.ts'
import type { Config } from '../config/config.ts'

/** Fragments per worker. With more than one, several workers can share the work of one that has died. */
const FRAGMENTS_EACH = 2
const MAX_FRAGMENTS = 128
/**
 * The longest temporary folder that is used (bytes). A socket's path has at most 103 bytes on some systems, and ours
 * adds 35 to that folder.
 */
const MAX_TEMPORARY_BYTES = 68

export function temporaryFolder(): string {
  const folder = tmpdir()
  return process.platform === 'win32' || Buffer.byteLength(folder) <= MAX_TEMPORARY_BYTES ? folder : '/tmp'
}

/** A path in a new folder that only this user may enter. */
function socketPath(): string {
  const folder = mkdtempSync(join(temporaryFolder(), 'fastify-seata-'))
  // Remove the folder at any exit, even after a failed start.
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
  return join(folder, 'store')
}

export class WorkersStore {
  /** The id of the store. Empty until the store is open, and for the nodes of a cluster, which read it themselves. */
  id = ''
  #path = socketPath()
  #served: Storage | null = null
  #close = async () => {}

  /** The URL for the workers. */
  get kv(): string {
    return `shared:${this.#path}`
  }

  /**
   * Opens and serves the store. If it does not answer, this waits until `signal` ends the start. Rejects with
   * SEATA_STORE_OPEN_FAILED.
   * @param workers the number of workers, if they form the whole cluster; null if they are nodes of a larger one
   */
  async open(config: Config, workers: number | null, logger: Logger, signal: AbortSignal): Promise<void> {
    const { kv, cluster, fragments, lockParts, maxTransactions, storeId } = config
    const storage = await whenStoreAnswers(() => openToServe(kv, logger, signal), { logger, signal })
    this.#close = () => storage.close()
    if (workers !== null) {
      const unlock = lockFolder(storage.url)
      this.#close = async () => {
        await storage.close()
        unlock()
      }
      await untilVacant(storage, { cluster, logger, signal })
      signal.throwIfAborted()
      const layout = {
        fragments: Math.max(fragments, Math.min(workers * FRAGMENTS_EACH, MAX_FRAGMENTS)),
        lockParts,
        storeId
      }
      const wanted = { count: workers, maxTransactions }
      const prepare = () => bootstrap(storage, cluster, 'primary', layout, undefined, wanted)
      this.id = (await whenStoreAnswers(prepare, { logger, signal })).storeId
    }
    await this.#serve(storage, this.#path)
  }

  /**
   * Opens a new socket if the system has cleaned up the old one's file, and so changes `kv`. Open connections survive
   * such a cleanup, but a new worker could not connect.
   */
  async keepReachable(): Promise<void> {
    if (this.#served && !existsSync(this.#path)) await this.#serve(this.#served, socketPath())
  }

  async #serve(storage: Storage, path: string): Promise<void> {
    const server = await serveStorage(storage, path)
    this.#served = storage
    this.#path = path
    const closeStorage = this.#close
    this.#close = async () => {
      await server.close()
      await closeStorage()
    }
  }

  close(): Promise<void> {
    return this.#close()
  }
}
