// Keeps those who are refused again and again, such as a process with a wrong key, from filling the disk: the first refusal is written at once, and equal
// ones of the next minute together.

import { parseAddress } from '../../../tc-core/base/address.ts'
import type { AuditRecord } from '../../../tc-core/base/audit.ts'
import { networkOf } from '../access/attempts.ts'

export const TOGETHER_MS = 60_000
/** Different refusals that are remembered. Further ones of the same minute are only counted: clients can make each look different. */
export const MAX_KINDS = 1_000
/**
 * Callers choose most of a refusal themselves: subject, X-Forwarded-For, path, and at some ports their name. So each has only a share of the places,
 * and what goes beyond it counts as equal. The limits are for refusals that differ only in subject and forwarded address, for one name at an address,
 * and for an address; the last two for each HTTP method and each other action.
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
  /** The last one of those that are not written yet. */
  last: AuditRecord
  waiting: number
}

export class Refusals {
  readonly #kinds = new Map<string, Kind>()
  /** How many places each share has taken. */
  readonly #taken = new Map<string, number>()
  #others = 0

  /** Whether the refusal waits for others, and must not be written now. */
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

  /** Ends the minute: what has waited, and how many of each. */
  take(): { readonly what: AuditRecord; readonly times: number }[] {
    const waited = [...this.#kinds.values(), { last: OTHERS, waiting: this.#others }]
    this.#kinds.clear()
    this.#taken.clear()
    this.#others = 0
    return waited.filter(({ waiting }) => waiting > 0).map(({ last, waiting }) => ({ what: last, times: waiting }))
  }
}

/** What makes refusals equal, and the shares that one belongs to, with their limits: the widest first. */
function keysOf({ action, subject, who, from, reason }: AuditRecord) {
  const [connection = '', forwardedFor = ''] = from.split(/ for (.*)/s)
  // Each connection has another port.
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
