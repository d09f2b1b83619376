// What the load program's transactions are: one table of workloads, and the rows that their branches lock.
import { BranchType } from '../../tc-core/wire/messages/codes.ts'

export interface Workload {
  /** What one transaction is. */
  readonly what: string
  readonly callers: number
  readonly branches: number
  readonly branchType: number
  /** Rows that one branch locks. */
  readonly rows: number
  /** The rows are drawn from so many, so that transactions meet; 0: each has rows of its own. */
  readonly hot: number
  /** Each belongs to transactions of a name of its own. */
  readonly tables: number
  /** The table of each branch. Default: that of the transaction. */
  readonly branchTables?: readonly string[]
  /** Whether requests are sent in MergedWarps. By default, Java's RM does so and its TM does not. */
  readonly mergeRm: boolean
  readonly mergeTm: boolean
  /** TM connections, and as many RM connections. */
  readonly connections: number
  /** The first caller has TCC branches instead, whose commit takes this long. Its transactions are not measured. */
  readonly slowMs?: number
}

const EMPTY: Workload = {
  what: 'begin, commit',
  callers: 64,
  branches: 0,
  branchType: BranchType.AT,
  rows: 0,
  hot: 0,
  tables: 1,
  mergeRm: true,
  mergeTm: false,
  connections: 4
}
const AT: Workload = {
  ...EMPTY,
  what: 'begin, one AT branch that locks one row, commit; no lock conflicts',
  callers: 32,
  branches: 1,
  rows: 1
}
const HOT_ROWS = 64

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  empty: EMPTY,
  tcc: { ...EMPTY, what: 'begin, one TCC branch, commit', callers: 32, branches: 1, branchType: BranchType.TCC },
  at: AT,
  order: {
    ...AT,
    what: 'as `at`, but with two branches, which lock one row each in two tables',
    branches: 2,
    // Among eight fragments, these two have different first homes, as seven of eight pairs do.
    branchTables: ['orders', 'payment']
  },
  crowd: { ...AT, what: 'as `at`, but with 256 callers', callers: 256 },
  unmerged: { ...AT, what: 'as `at`, but the RM does not merge its requests', mergeRm: false },
  slow: { ...AT, what: 'as `at`, but one caller has a TCC branch that needs 200 ms to commit', slowMs: 200 },
  at4: {
    ...AT,
    what: 'begin, four AT branches that lock four rows each, commit; no lock conflicts',
    branches: 4,
    rows: 4
  },
  hot: {
    ...AT,
    what: `as \`at\`, but each branch locks 2 of ${HOT_ROWS} shared rows, and retries every 10 ms on a conflict`,
    rows: 2,
    hot: HOT_ROWS
  },
  tables: {
    ...AT,
    what: 'begin, one AT branch, commit; 64 kinds of transactions, each with a table of its own',
    tables: 64
  },
  merged: { ...AT, what: 'as `at`, with begins and commits batched in MergedWarps as well', mergeTm: true }
}

export const RESOURCES = { tcc: 'benchTccAction', at: 'jdbc:mysql://127.0.0.1:3306/bench' }

/** What a Java TCC participant sends along. */
const TCC_CONTEXT = JSON.stringify({
  actionContext: {
    'action-start-time': 1700000000000,
    useTCCFence: false,
    'sys::prepare': 'prepare',
    'sys::commit': 'commit',
    'sys::rollback': 'rollback',
    'host-name': '127.0.0.1',
    actionName: RESOURCES.tcc
  }
})

/** What a branch of each type says of itself. */
export function branchFields(branchType: number): { branchType: number; resourceId: string; applicationData: string } {
  if (branchType === BranchType.TCC) return { branchType, resourceId: RESOURCES.tcc, applicationData: TCC_CONTEXT }
  return { branchType, resourceId: RESOURCES.at, applicationData: '' }
}

/** Lock keys of one workload. */
export class Rows {
  readonly #rows: number
  readonly #hot: number
  readonly #tables: number
  /** Of rows that nobody else has, in this run or another. */
  #own = Date.now() * 1000
  #drawn = 1

  constructor({ rows, hot, tables }: Workload) {
    this.#tables = tables
    this.#rows = rows
    this.#hot = hot
  }

  table(n: number): string {
    return this.#tables === 1 ? 't' : `t${n % this.#tables}`
  }

  next(table = 't'): string {
    if (this.#rows === 0) return ''
    const first = this.#hot > 0 ? this.#draw() : this.#own
    this.#own += this.#rows
    let key = `${table}:${first}`
    for (let i = 1; i < this.#rows; i++) key += `,${this.#hot > 0 ? (first + i) % this.#hot : first + i}`
    return key
  }

  /** The same rows in the same order in every run: a generator of the congruent kind. */
  #draw(): number {
    this.#drawn = (Math.imul(this.#drawn, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((this.#drawn / 2 ** 32) * this.#hot)
  }
}
