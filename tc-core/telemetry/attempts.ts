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

/**
 * Rollbacks by their reason. `times` counts the rollbacks since the reason entered the list, so it is a lower bound.
 * `weight` also includes those of the reasons that it has replaced, and only decides which reason leaves next.
 */
export type Reasons = Map<string, { times: number; weight: number }>

export type Tried = { total: number; reasons?: Reasons } & {
  [Kind in FailureKind]?: { count: number; readonly example: string }
}

/** Further subjects are left out until the counts are taken. */
export const MAX_SUBJECTS = 500
const MAX_EXAMPLE = 300
const MAX_REASONS = 16

/** In a full list, a new reason takes the place and the weight of the rarest, so a frequent one always gets in. */
export function addReason(reasons: Reasons, reason: string, times: number): void {
  const counts = reasons.get(reason) ?? { times: 0, weight: 0 }
  if (!reasons.has(reason) && reasons.size >= MAX_REASONS) {
    const [rarest, { weight }] = [...reasons].reduce((a, b) => (b[1].weight < a[1].weight ? b : a))
    reasons.delete(rarest)
    counts.weight = weight
  }
  counts.times += times
  counts.weight += times
  reasons.set(reason, counts)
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
