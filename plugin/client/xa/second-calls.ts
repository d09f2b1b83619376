// Refuses the SQL of a request that cannot see what another request of its transaction has written in this service.
//
// Three witnesses can know of such a write: the names that our own callers pass on (transactions/writers.ts), this
// process (`SecondCalls`), and the database (`Witness`), which is asked only where the names are missing.
import { Running } from '../common/running.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import type { Begun, BranchKey, Call } from './engine.ts'

export const STALE_READ =
  'another call in this transaction has written in this service, and XA hides that work until the commit: let one call do all the work, or set the option independent if this one needs none of it'

export class SecondCalls {
  /**
   * By XID: the requests that have written in this process, until their branches are finished. This also covers
   * parallel calls, and callers that pass on no names of writers.
   */
  readonly #writers = new Running<string, Set<ManagedTransaction>>()

  mustRefuse(call: ManagedTransaction): boolean {
    const { writers, xid } = call
    const here = this.#writers.get(xid)
    const hasRival = here !== undefined && here.size > Number(here.has(call))
    return !writers.isIndependent && (writers.includesThisService || hasRival)
  }

  hasWriter(xid: string): boolean {
    return this.#writers.get(xid) !== undefined
  }

  noteWrite(call: ManagedTransaction): void {
    call.writers.hasOwnWrite = true
    this.#writers.set(call.xid, (this.#writers.get(call.xid) ?? new Set()).add(call))
  }

  forget(call: ManagedTransaction): void {
    const here = this.#writers.get(call.xid)
    if (here?.delete(call) && here.size === 0) this.#writers.delete(call.xid)
  }
}

/** Asks the database about the other processes of the service, on behalf of one branch. */
export class Witness {
  readonly call: Call
  /** A branch all of whose callers have our client spends no statement on this. */
  readonly #maySpend: boolean
  readonly #hasWriter: (call: Call, own: BranchKey | undefined) => Promise<boolean>
  #askedAs: 'reader' | 'writer' | undefined
  #hasRival = false

  constructor(
    { xid, writers }: ManagedTransaction,
    service: string,
    hasWriter: (call: Call, own: BranchKey | undefined) => Promise<boolean>
  ) {
    this.#maySpend = writers.mayLackNames
    this.call = { xid, service, mustAsk: this.#maySpend && !writers.isIndependent }
    this.#hasWriter = hasWriter
  }

  /**
   * To be called before each statement. A branch asks before its first statement, and again when it has marked itself
   * as a writer. So of two parallel writers, at least one finds the other.
   */
  async mustRefuse(isWrite: boolean, begun?: Begun, own?: BranchKey): Promise<boolean> {
    const role = isWrite ? 'writer' : 'reader'
    if (begun?.hasRival !== undefined) return begun.hasRival
    if (!this.#maySpend || this.#askedAs === role || this.#askedAs === 'writer') return this.#hasRival
    if (isWrite) await begun?.markWriter?.()
    this.#hasRival ||= this.call.mustAsk && (await this.#hasWriter(this.call, own))
    this.#askedAs = role
    return this.#hasRival
  }

  /** A local rollback may have undone the mark. */
  noteRollback(): void {
    this.#askedAs &&= 'reader'
  }
}
