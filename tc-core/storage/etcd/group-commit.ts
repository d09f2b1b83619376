// Group commit across lanes: writes that the fragments of this process make at the same time become one etcd transaction, and one entry in etcd's
// log.
import { status } from '@grpc/grpc-js'
import { StorageError } from '../common/port.ts'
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
  readonly #maxBytes: number
  #waiting: Write[] = []
  /** Only one group is in flight; meanwhile the next one fills. */
  #busy = false

  /** @param maxBytes maximum size of a request; no single write is larger */
  constructor(cluster: EtcdCluster, maxBytes: number) {
    this.#cluster = cluster
    this.#maxBytes = maxBytes
  }

  /** Sends `request`, a transaction, once. Resolves with whether its condition held; rejects at `end` (a time of performance.now()) at the latest. */
  write(key: string, request: Buffer, end: number): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ key, request, end, resolve, reject })
      this.#schedule()
    })
  }

  /** Sends at the end of this turn of the event loop, because all fragments flush in the same turn. */
  #schedule(): void {
    if (this.#busy || this.#waiting.length === 0) return
    this.#busy = true
    setImmediate(async () => {
      await this.#send(this.#takeGroup())
      this.#busy = false
      this.#schedule()
    })
  }

  /** Takes the oldest writes that fit together. etcd refuses a transaction that writes a key twice. */
  #takeGroup(): Write[] {
    const keys = new Set<string>()
    const group: Write[] = []
    const left: Write[] = []
    let bytes = 0
    for (const write of this.#waiting) {
      const fits = group.length < MAX_WRITES && (group.length === 0 || bytes + write.request.length <= this.#maxBytes)
      if (fits && !keys.has(write.key)) {
        keys.add(write.key)
        bytes += write.request.length + GROUPED_BYTES
        group.push(write)
      } else left.push(write)
    }
    this.#waiting = left
    return group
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
      // etcd refuses the group for one of its writes or for its total size, so send each half separately. If etcd is overloaded or full, send nothing
      // more.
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
