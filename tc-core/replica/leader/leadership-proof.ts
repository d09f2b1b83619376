// Proves that a leader still leads while no append does that: if the next index of the log is free, no other node has
// taken the lead.
import { isNextTaken } from '../../replication/anchor.ts'
import type { Appender } from '../../replication/append.ts'
import type { LogContext } from '../../replication/context.ts'
import type { LeaderTracing, StepTrace } from './tracing.ts'

interface ProofOptions {
  readonly log: LogContext
  readonly appender: Pick<Appender, 'next' | 'appends' | 'inflight'>
  readonly tracing: LeaderTracing | null
  deposed(): void
  failed(error: unknown): void
}

export class LeadershipProof {
  readonly #options: ProofOptions
  isProving = false
  #isVerifying = false

  constructor(options: ProofOptions) {
    this.#options = options
  }

  /**
   * Proves the leadership for reads that are waiting. The store's reads must be linearizable.
   * @param done receives false if this leader began an append meanwhile. That append may have taken the index, so the
   * reads have to go on waiting.
   */
  async prove(steps: readonly StepTrace[], done: (isProven: boolean) => void): Promise<void> {
    const { log, appender, tracing, deposed, failed } = this.#options
    this.isProving = true
    try {
      const storeCall = tracing?.startStoreCall(steps, appender.next, 0, true)
      const appendsBefore = appender.appends
      const taken = await isNextTaken(log)
      const overtaken = appender.appends !== appendsBefore
      if (storeCall) tracing!.endStoreCall(storeCall, overtaken ? 'overtaken' : undefined)
      if (taken && !overtaken) deposed()
      else done(!overtaken)
    } catch (error) {
      failed(error)
    } finally {
      this.isProving = false
    }
  }

  /**
   * Checks whether another node leads, or the store has lost records. Appends in flight find out by themselves; without
   * any, the next index is read.
   * @param isRoutine errors of the store are not reported: an idle leader need not step down for a short outage
   */
  verify(isRoutine = false): void {
    const { log, appender, deposed, failed } = this.#options
    if (this.#isVerifying || appender.inflight > 0) return
    this.#isVerifying = true
    const index = appender.next
    isNextTaken(isRoutine ? { ...log, onTrouble: () => {} } : log)
      .then((taken) => {
        if (taken && index === appender.next) deposed()
      }, failed)
      .finally(() => {
        this.#isVerifying = false
      })
  }
}
