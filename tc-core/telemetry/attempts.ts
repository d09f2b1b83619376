// Counts what callers have tried and how it has failed, until the alerts take the counts.

export const FAILURE_KINDS = [
  'timeouts',
  'lock-conflicts',
  'refusals',
  'throttled',
  'request-limit',
  'backlog'
] as const
export type FailureKind = (typeof FAILURE_KINDS)[number]

export type Tried = { total: number } & { [Kind in FailureKind]?: { count: number; readonly example: string } }

/** Further subjects are left out until the counts are taken. */
export const MAX_SUBJECTS = 500
const MAX_EXAMPLE = 300

export class Attempts {
  #counts = new Map<string, Tried>()

  /** @param subject an application, a type of request, or an option */
  count(subject: string, failure?: FailureKind, example = ''): void {
    let tried = this.#counts.get(subject)
    if (!tried && this.#counts.size >= MAX_SUBJECTS) return
    if (!tried) this.#counts.set(subject, (tried = { total: 0 }))
    tried.total++
    if (failure) (tried[failure] ??= { count: 0, example: example.slice(0, MAX_EXAMPLE) }).count++
  }

  take(): ReadonlyMap<string, Tried> {
    const counts = this.#counts
    this.#counts = new Map()
    return counts
  }
}
