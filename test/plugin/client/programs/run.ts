// One run of a generated program: what its code has seen, and the payment provider that it uses.
import type { Entry, Program, Write } from './program.ts'

export class Run {
  readonly program: Program
  xid = ''
  /** The writes whose callers got no error. */
  readonly succeeded = new Set<Write>()
  /** By first account: the writes of calls that have failed, refused or lost their answer. */
  readonly givenUp = new Set<number>()
  /** The accounts from which a plain writer has taken 10. */
  readonly spent: number[] = []
  /** The provider's payments by idempotency key. A refund leaves no entries, and keeps a late payment out. */
  readonly payments = new Map<string, readonly Entry[]>()
  /** By account: the messages whose calls have succeeded, and those that were sent. */
  readonly announced = new Set<number>()
  readonly sent = new Set<number>()
  /** Counted by plain writers, in a column of their own. */
  views = 0
  /** The accounts to which a plain writer has added 1,000 through the wrapped pool. */
  readonly deposits: number[] = []
  /** The undecided states of rows. */
  readonly versions: { id: number; version: number; balance: number }[] = []
  launches = 0
  readonly retried = new Set<string>()
  readonly faults: string[] = []
  /** Resolves when the caller has its answer. */
  readonly answered = Promise.withResolvers<void>()
  /** Whether code that ran after that has succeeded. */
  later: boolean | undefined
  isExpired = false
  onTimeout: (() => void) | undefined
  readonly #running: Promise<unknown>[] = []

  constructor(program: Program) {
    this.program = program
  }

  expire(): Promise<void> {
    this.isExpired = true
    this.onTimeout?.()
    return this.answered.promise
  }

  watch<T>(work: Promise<T>): Promise<T> {
    this.#running.push(work.catch(() => {}))
    return work
  }

  async ended(): Promise<void> {
    while (this.#running.length > 0) await this.#running.pop()
  }
}
