// Reports that a process is close to its limit of connections or open files, and that something was refused at that
// limit.
import type { Usage } from '../../tc-core/base/limits.ts'
import { type Clock, systemRuntime } from '../../tc-core/base/runtime.ts'
import { type Finding, found } from '../problems/finding.ts'
import { FULL_PERCENT } from '../problems/rules.ts'

/** A refusal counts as current for this long (ms). Clients that were turned away try again sooner. */
const RETRY_MS = 30_000

export interface WatchedLimit {
  /** The name of the process. */
  readonly name: string
  /** What an operator has to raise. */
  readonly setting: 'maxClients' | 'ulimit -n'
  readonly what: 'client connections' | 'HTTP connections' | 'open files'
  usage(): Usage | undefined
}

export class LimitWatch {
  readonly #limit: WatchedLimit
  readonly #clock: Pick<Clock, 'steady'>
  #refusals = { count: 0, at: Number.NEGATIVE_INFINITY }

  constructor(limit: WatchedLimit, clock: Pick<Clock, 'steady'> = systemRuntime) {
    this.#limit = limit
    this.#clock = clock
  }

  get findings(): Finding[] {
    const { name, setting, what } = this.#limit
    const usage = this.#limit.usage()
    if (!usage) return []
    const { used, limit, refused } = usage
    const now = this.#clock.steady()
    if (refused > this.#refusals.count) this.#refusals = { count: refused, at: now }
    if (used * 100 < limit * FULL_PERCENT) return []
    const subject = `limit ${setting} of ${name}`
    const values = { used, limit, what, advice: setting === 'maxClients' ? 'more-clients' : 'more-files' }
    // Keep `limit-near` beside `limit-reached`, or it would be reported as solved just when things get worse.
    const near = found('limit-near', subject, values)
    return now - this.#refusals.at < RETRY_MS ? [found('limit-reached', subject, values), near] : [near]
  }
}
