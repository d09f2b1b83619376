// Group commit across lanes: writes that the fragments of this process make at the same time become one etcd
// transaction, and one entry in etcd's log.
import { status } from '@grpc/grpc-js'
import { StorageError } from '../common/port.ts'
import { WriteGroups } from '../common/write-groups.ts'
import type { EtcdCluster } from './cluster.ts'
import { EtcdFailure } from './member.ts'
import { groupRequest, groupSucceeded, RPC, succeeded } from './messages.ts'

/** etcd's default for --max-txn-ops is 128, and the group itself counts. */
const MAX_WRITES = 64
/** Maximum overhead of a write in a group: two tags and two lengths. */
const GROUPED_BYTES = 10

interface Write {
  readonly key: string
  /** The complete transaction, as it is sent if this write is alone. */
  readonly request: Buffer
  readonly end: number
  resolve(held: boolean): void
  reject(error: unknown): void
}

/** Each write keeps its own condition and its own outcome. Only a failure affects the whole group. */
export class EtcdGroups {
  readonly #cluster: EtcdCluster
  readonly #groups: WriteGroups<Write>

  /** @param maxBytes maximum size of a request; no single write is larger */
  constructor(cluster: EtcdCluster, maxBytes: number) {
    this.#cluster = cluster
    this.#groups = new WriteGroups({
      maxWrites: MAX_WRITES,
      maxBytes,
      bytesOf: ({ request }) => request.length + GROUPED_BYTES,
      send: (group) => this.#send(group)
    })
  }

  /**
   * Sends `request`, a transaction, once. Resolves with whether its condition held; rejects at `end` (a time of
   * performance.now()) at the latest.
   */
  write(key: string, request: Buffer, end: number): Promise<boolean> {
    return new Promise((resolve, reject) => this.#groups.add({ key, request, end, resolve, reject }))
  }

  async #send(group: readonly Write[]): Promise<void> {
    try {
      const alone = group.length === 1
      const request = alone
        ? group[0]!.request
        : groupRequest(
            group.map((write) => write.request),
            group[0]!.key
          )
      const answer = await this.#cluster.call(RPC.txn, request, false, group[0]!.end)
      const held = alone ? [succeeded(answer)] : groupSucceeded(answer)
      if (held.length !== group.length) throw new StorageError(`etcd answered ${held.length} of ${group.length} writes`)
      group.forEach((write, i) => void write.resolve(held[i]!))
    } catch (error) {
      // etcd refuses the group for one of its writes or for its total size, so send each half separately. If etcd is
      // overloaded or full, send nothing more.
      if (group.length > 1 && isContentRefused(error)) {
        const half = group.length >> 1
        await this.#send(group.slice(0, half))
        await this.#send(group.slice(half))
      } else for (const write of group) write.reject(error)
    }
  }
}

/** Whether etcd refused the content of the request. In that case nothing was written. */
function isContentRefused(error: unknown): boolean {
  const { cause } = error as Error
  return cause instanceof EtcdFailure && (cause.isTooLarge || CONTENT_REFUSALS.has(cause.code))
}

const CONTENT_REFUSALS: ReadonlySet<number> = new Set([status.INVALID_ARGUMENT, status.PERMISSION_DENIED])
