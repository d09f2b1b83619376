// Requests whose XID names another fragment than the one that they are sent to. The gateway does not know that
// fragment: either the XID is from another server, or the fragment was added lately. The answer would be `Finished`,
// which a client takes for a success. So they wait until the node has read the cluster log to its end and sent any news
// to its gateways, and are answered only if that fragment does not exist (the rule `proven-finished`).

import type { Clock } from '../base/runtime.ts'
import { withDeadline } from '../base/timing.ts'
import type { LinkRequest } from '../link/contract.ts'
import * as m from '../wire/messages/index.ts'
import { fragmentIn } from '../wire/xid.ts'

/** Limits of the requests that wait for one reading. A refused request is parked by its gateway, and sent again. */
export const MAX_STRAYS = 10_000
export const MAX_STRAY_BYTES = 16 * 1024 * 1024
/** How long the requests wait for that reading (ms). */
const READING_MS = 2_000

/** The requests whose bodies begin with the type, the length of the XID, and the XID. */
const WITH_XID: ReadonlySet<number> = new Set(
  [m.GlobalCommit, m.GlobalRollback, m.GlobalStatus, m.GlobalReport, m.BranchRegister, m.BranchReport].map(
    ({ code }) => code
  )
)
const XID_AT = 4

/** The fragment in the XID of a request; -1 if there is none. */
function fragmentNamedBy({ bytes, start, end }: LinkRequest): number {
  const at = start + XID_AT
  if (at > end || !WITH_XID.has(bytes.readUInt16BE(start))) return -1
  return fragmentIn(bytes, at, Math.min(end, at + bytes.readUInt16BE(start + 2)))
}

export function isStray(request: LinkRequest): boolean {
  const named = fragmentNamedBy(request)
  return named >= 0 && named !== request.fragment
}

/**
 * Reads the cluster log to its end and acts on it. Resolves with the number of fragments, or with null if it cannot.
 */
type CountFragments = () => Promise<number | null>
type Target = { request(request: LinkRequest): void }

export class StrayRequests {
  readonly #countFragments: CountFragments
  readonly #replicas: Target
  readonly #clock: Pick<Clock, 'timer'>
  /**
   * These requests wait for the next reading, because the current one may have begun before their fragment was added.
   */
  readonly #waiting: LinkRequest[] = []
  #bytes = 0
  #isReading = false

  constructor(countFragments: CountFragments, replicas: Target, clock: Pick<Clock, 'timer'>) {
    this.#countFragments = countFragments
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
      const total = await withDeadline(this.#clock, READING_MS, this.#countFragments(), () => null)
      for (const request of requests) {
        if (total === null) request.refuse('unavailable')
        else if (fragmentNamedBy(request) < total) request.refuse('moved')
        else this.#replicas.request(request)
      }
    }
    this.#isReading = false
  }
}
