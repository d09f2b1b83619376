// Requests whose XID names another fragment than the one that they are sent to. The gateway does not know that fragment: either the XID is from another
// server, or the fragment was added lately. The answer would be that the transaction has finished, which a client takes for a success. So they wait until
// the node has read the cluster log and sent any news to its gateways. A gateway that knows the fragment by the time of the answer asks again there.
import type { Clock } from '../base/runtime.ts'
import type { LinkRequest } from '../link/contract.ts'
import * as m from '../wire/messages/index.ts'
import { fragmentIn } from '../wire/xid.ts'
import type { ClusterFollower } from './cluster-follower.ts'

/** Limits of the requests that wait for one reading. A refused request is parked by its gateway, and sent again. */
export const MAX_STRAYS = 10_000
export const MAX_STRAY_BYTES = 16 * 1024 * 1024
/** How long they wait for it (ms). */
export const READING_MS = 2_000

/** Their bodies begin with the type, the length of the XID, and the XID. */
const WITH_XID: ReadonlySet<number> = new Set(
  [m.GlobalCommit, m.GlobalRollback, m.GlobalStatus, m.GlobalReport, m.BranchRegister, m.BranchReport].map(
    ({ code }) => code
  )
)
const XID_AT = 4

export function isStray({ bytes, start, end, fragment }: LinkRequest): boolean {
  const at = start + XID_AT
  if (at > end || !WITH_XID.has(bytes.readUInt16BE(start))) return false
  const named = fragmentIn(bytes, at, Math.min(end, at + bytes.readUInt16BE(start + 2)))
  return named >= 0 && named !== fragment
}

type Follower = Pick<ClusterFollower, 'look' | 'trouble'>
type Target = { request(request: LinkRequest): void }

export class StrayRequests {
  readonly #cluster: Follower
  readonly #replicas: Target
  readonly #clock: Pick<Clock, 'timer'>
  /** For the next reading: the current one may have begun before their fragment was added. */
  readonly #waiting: LinkRequest[] = []
  #bytes = 0
  #isReading = false

  constructor(cluster: Follower, replicas: Target, clock: Pick<Clock, 'timer'>) {
    this.#cluster = cluster
    this.#replicas = replicas
    this.#clock = clock
  }

  /** Takes every request of a gateway. Ordinary ones pass at once. */
  request(request: LinkRequest): void {
    if (!isStray(request)) return this.#replicas.request(request)
    if (this.#waiting.length >= MAX_STRAYS || this.#bytes >= MAX_STRAY_BYTES) return request.refuse('unavailable')
    request.keep()
    this.#waiting.push(request)
    this.#bytes += request.end - request.start
    if (!this.#isReading) void this.#serve()
  }

  async #serve(): Promise<void> {
    this.#isReading = true
    while (this.#waiting.length > 0) {
      const requests = this.#waiting.splice(0)
      this.#bytes = 0
      const isCurrent = await this.#read()
      for (const request of requests) {
        if (isCurrent) this.#replicas.request(request)
        else request.refuse('unavailable')
      }
    }
    this.#isReading = false
  }

  /** Whether the node has read the log to its end in time, and acted on it. */
  #read(): Promise<boolean> {
    return new Promise((resolve) => {
      const cancel = this.#clock.timer(READING_MS, () => resolve(false))
      void this.#cluster.look().then(() => {
        cancel()
        resolve(this.#cluster.trouble === null)
      })
    })
  }
}
