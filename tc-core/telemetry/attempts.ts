// Counts what callers have tried and how it has failed, until the alerts take the counts.

export const FAILURE_KINDS = [
  'timeouts',
  'lock-conflicts',
  'refusals',
  'throttled',
  'request-limit',
  'backlog',
  'rollbacks'
] as const
export type FailureKind = (typeof FAILURE_KINDS)[number]

/** `reasons`: rollbacks by their reason. */
export type Tried = { total: number; reasons?: Map<string, number> } & {
  [Kind in FailureKind]?: { count: number; readonly example: string }
}

/** Further subjects are left out until the counts are taken. */
export const MAX_SUBJECTS = 500
const MAX_EXAMPLE = 300
const MAX_REASONS = 16

/** If there are too many, a new reason takes the place and the count of the rarest, so a frequent one always gets in. */
export function addReason(reasons: Map<string, number>, reason: string, count: number): void {
  let before = reasons.get(reason) ?? 0
  if (before === 0 && reasons.size >= MAX_REASONS) {
    const rarest = [...reasons].reduce((a, b) => (b[1] < a[1] ? b : a))
    reasons.delete(rarest[0])
    before = rarest[1]
  }
  reasons.set(reason, before + count)
}

export class Attempts {
  #counts = new Map<string, Tried>()

  /** @param subject an application, a type of request, or an option */
  count(subject: string, failure?: FailureKind, example = ''): void {
    let tried = this.#counts.get(subject)
    if (!tried && this.#counts.size >= MAX_SUBJECTS) return
    if (!tried) this.#counts.set(subject, (tried = { total: 0 }))
    tried.total++
    if (failure) (tried[failure] ??= { count: 0, example: example.slice(0, MAX_EXAMPLE) }).count++
    if (failure === 'rollbacks') addReason((tried.reasons ??= new Map()), example, 1)
  }

  take(): ReadonlyMap<string, Tried> {
    const counts = this.#counts
    this.#counts = new Map()
    return counts
  }
}
