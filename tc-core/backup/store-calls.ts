// How the tools for backup, restore and accept-loss use a store: unlike a node, they give up when it fails for long.
import { SeataError } from '../base/errors.ts'
import type { Clock } from '../base/runtime.ts'
import { ClusterLog } from '../cluster/metadata/cluster-log.ts'
import { type Identity, readIdentity } from '../cluster/stores/identity.ts'
import type { LogAccess } from '../replication/context.ts'
import { Keys } from '../replication/keys.ts'
import { Abandoned, retry } from '../replication/slot.ts'
import type { Storage } from '../storage/common/port.ts'

/** Enough for an election in the store (ms). */
export const STORE_PATIENCE_MS = 20_000

export type Access = LogAccess & { readonly storage: Storage }

export class StoreCalls {
  readonly #cluster: string
  readonly #clock: Pick<Clock, 'steady' | 'sleep'>
  /** Why all calls are given up; null while they go on. */
  #failure: string | null = null

  constructor(cluster: string, clock: Pick<Clock, 'steady' | 'sleep'>) {
    this.#cluster = cluster
    this.#clock = clock
  }

  access(storage: Storage, log: number | string): Access {
    const clock = this.#clock
    let failingSince: number | null = null
    return {
      storage,
      lane: storage.lane(String(log)),
      keys: new Keys(this.#cluster, log),
      sleep: (ms) => clock.sleep(ms),
      abandoned: () => this.#failure !== null,
      onLoss: (error) => (this.#failure ??= error.message),
      onTrouble: (error) => {
        failingSince = error && (failingSince ?? clock.steady())
        if (error && clock.steady() - failingSince! >= STORE_PATIENCE_MS)
          this.#failure ??= `the store ${storage.url} fails: ${error.message}`
      }
    }
  }

  clusterLog(storage: Storage, node: string, writer = 0n, ignoresCheckpoint = true): ClusterLog {
    const now = () => this.#clock.steady()
    return new ClusterLog({
      ...this.access(storage, 'meta'),
      cluster: this.#cluster,
      node,
      writer,
      now,
      ignoresHalt: true,
      ignoresCheckpoint
    })
  }

  readonly identityOf = (storage: Storage): Promise<Identity> => {
    const access = this.access(storage, 'meta')
    return retry(access, () => readIdentity(access.lane, this.#cluster))
  }

  /** Rejects with `code` if the store has failed. Calls that are still under way then are not retried. */
  async run<T>(
    code: 'SEATA_BACKUP_FAILED' | 'SEATA_RESTORE_FAILED' | 'SEATA_ACCEPT_FAILED',
    work: () => Promise<T>
  ): Promise<T> {
    try {
      return await work()
    } catch (error) {
      throw error instanceof Abandoned ? new SeataError(code, [this.#failure], error) : error
    } finally {
      this.#failure ??= 'it has ended'
    }
  }
}
