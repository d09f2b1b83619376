// Keeps those who are refused again and again, such as a process with a wrong key, from filling the disk: the first refusal is written at once, and equal
// ones of the next minute together.
import type { AuditRecord } from '../../../tc-core/base/audit.ts'

export const TOGETHER_MS = 60_000
/** Different refusals that are remembered. Further ones of the same minute are only counted: clients can make each look different. */
export const MAX_KINDS = 1_000
/** So many subjects of otherwise equal refusals are told apart. Otherwise one application would take all places with its XIDs. */
export const MAX_SUBJECTS = 20
/** Each connection has another port. */
const PORT = /:\d+(?= for |$)/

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
  /** How many subjects are told apart, by all else of a refusal. */
  readonly #subjects = new Map<string, number>()
  #others = 0

  /** Whether the refusal waits for others, and must not be written now. */
  holds(what: AuditRecord): boolean {
    const { action, subject, who, from, reason } = what
    const rest = JSON.stringify([action, who, from.replace(PORT, ''), reason])
    const subjects = this.#subjects.get(rest) ?? 0
    const whole = `${rest} ${subject}`
    const key = subjects < MAX_SUBJECTS || this.#kinds.has(whole) ? whole : rest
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
    this.#subjects.set(rest, subjects + 1)
    return false
  }

  /** Ends the minute: what has waited, and how many of each. */
  take(): { readonly what: AuditRecord; readonly times: number }[] {
    const waited = [...this.#kinds.values(), { last: OTHERS, waiting: this.#others }]
    this.#kinds.clear()
    this.#subjects.clear()
    this.#others = 0
    return waited.filter(({ waiting }) => waiting > 0).map(({ last, waiting }) => ({ what: last, times: waiting }))
  }
}
