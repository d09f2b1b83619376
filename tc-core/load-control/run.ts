// What load control knows of one transaction.

/** Branches of a transaction that are looked at, and the characters of each. Bulk changes are left out. */
const MAX_BRANCHES = 8
const MAX_BRANCH_LENGTH = 1_024

export interface Branch {
  readonly resourceId: string
  readonly lockKey: string
}

/** `failed`: it was rolled back because it did not get a row. */
export type Outcome = 'committed' | 'rolled-back' | 'failed'

export class Run {
  /** When the transaction was admitted (ms). */
  readonly since: number
  readonly #branches: Branch[] = []
  /** The last branch that was refused a row. */
  refused: Branch | null = null
  /** The transaction's last request for rows was refused. */
  isBlocked = false

  constructor(since: number) {
    this.since = since
  }

  asked({ resourceId, lockKey }: Branch, isRefused: boolean): void {
    if (lockKey === '' || resourceId.length + lockKey.length > MAX_BRANCH_LENGTH) return
    const branch = { resourceId, lockKey }
    if (!this.isBlocked && this.#branches.length < MAX_BRANCHES) this.#branches.push(branch)
    if (isRefused) this.refused = branch
    this.isBlocked = isRefused
  }

  wantsAny(rows: { has(row: string): boolean }): boolean {
    return this.#branches.some((branch) => rowsOf(branch).some((row) => rows.has(row)))
  }
}

/**
 * The rows of a branch, each as JSON of its resource, table and key. Odd keys may be misread, which only blurs a
 * statistic.
 */
export function rowsOf({ resourceId, lockKey }: Branch): string[] {
  return lockKey.split(';').flatMap((part) => {
    const colon = part.indexOf(':')
    const keys = colon < 0 ? [] : part.slice(colon + 1).split(',')
    return keys.map((key) => JSON.stringify([resourceId, part.slice(0, colon), key]))
  })
}

/** How transactions have ended within some time. */
export class Tally {
  ms = 0
  ends = 0
  commits = 0
  failures = 0

  add(outcome: Outcome): void {
    this.ends++
    if (outcome === 'committed') this.commits++
    if (outcome === 'failed') this.failures++
  }

  /** Commits per ms. */
  get rate(): number {
    return this.commits / Math.max(1, this.ms)
  }

  get failedShare(): number {
    return this.failures / Math.max(1, this.ends)
  }
}

/**
 * The rounded figures that operators see.
 * @param rate commits per ms
 */
export function figuresOf(rate: number, failedShare: number): { commitsPerSecond: number; failedPercent: number } {
  return { commitsPerSecond: Math.round(1000 * rate), failedPercent: Math.round(100 * failedShare) }
}
