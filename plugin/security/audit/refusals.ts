// Keeps repeated refusals, such as those of a process with a wrong key, from filling the disk. The first refusal is
// written at once, and equal ones are counted and written as one line at the end of the minute.

import { parseAddress } from '../../../tc-core/base/address.ts'
import type { AuditRecord } from '../../../tc-core/base/audit.ts'
import { networkOf } from '../access/attempts.ts'

export const TOGETHER_MS = 60_000
/**
 * The most distinct refusals that are remembered in a minute. Further ones are only counted, because clients can make
 * each look different.
 */
export const MAX_KINDS = 1_000
/**
 * Callers control most fields of a refusal: the subject, X-Forwarded-For, the path, and at some ports their name. So
 * each caller gets only a share of MAX_KINDS, and its refusals beyond that share count as equal.
 * - MAX_SUBJECTS limits the refusals that differ only in the subject and the forwarded address.
 * - MAX_OF_CALLER limits those of one name at an address, and MAX_OF_ADDRESS those of an address. Both apply separately
 *   to each HTTP method and each other action.
 */
export const MAX_SUBJECTS = 20
export const MAX_OF_CALLER = 30
export const MAX_OF_ADDRESS = 60

const OTHERS: AuditRecord = {
  result: 'refused',
  action: 'audit',
  subject: '',
  who: '',
  from: '',
  reason: `there were more than ${MAX_KINDS} different refusals within a minute`
}

interface Kind {
  /** The latest of the equal refusals. `waiting` counts those that are not written yet. */
  last: AuditRecord
  waiting: number
}

export class Refusals {
  readonly #kinds = new Map<string, Kind>()
  /** How many entries of `#kinds` each share has used. */
  readonly #taken = new Map<string, number>()
  #others = 0

  /** Counts a refusal, and returns whether it is held back for the summary instead of being written now. */
  holds(what: AuditRecord): boolean {
    const { whole, shares } = keysOf(what)
    const full = shares.find(([share, max]) => (this.#taken.get(share) ?? 0) >= max)
    const key = full && !this.#kinds.has(whole) ? full[0] : whole
    const kind = this.#kinds.get(key)
    if (kind) {
      kind.last = what
      kind.waiting++
      return true
    }
    if (this.#kinds.size >= MAX_KINDS) {
      this.#others++
      return true
    }
    this.#kinds.set(key, { last: what, waiting: 0 })
    for (const [share] of shares) this.#taken.set(share, (this.#taken.get(share) ?? 0) + 1)
    return false
  }

  /** Ends the minute, and returns the refusals that were held back, with their counts. */
  take(): { readonly what: AuditRecord; readonly times: number }[] {
    const waited = [...this.#kinds.values(), { last: OTHERS, waiting: this.#others }]
    this.#kinds.clear()
    this.#taken.clear()
    this.#others = 0
    return waited.filter(({ waiting }) => waiting > 0).map(({ last, waiting }) => ({ what: last, times: waiting }))
  }
}

/**
 * Returns the key under which refusals count as equal, and the shares that this refusal belongs to, with their limits.
 * The widest share comes first.
 */
function keysOf({ action, subject, who, from, reason }: AuditRecord) {
  const [connection = '', forwardedFor = ''] = from.split(/ for (.*)/s)
  // Ignore the port, which differs for each connection.
  const ip = parseAddress(connection)?.host ?? connection
  const address = JSON.stringify([networkOf(ip), action.split(' ', 1)[0]])
  const caller = JSON.stringify([address, who])
  const similar = JSON.stringify([caller, action, reason])
  const shares = [
    [address, MAX_OF_ADDRESS],
    [caller, MAX_OF_CALLER],
    [similar, MAX_SUBJECTS]
  ] as const
  return { whole: JSON.stringify([similar, ip, forwardedFor, subject]), shares }
}
