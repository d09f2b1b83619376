// Refuses the SQL of a request that cannot see what another request of its transaction has written in this service.
import type { ManagedTransaction } from '../transactions/transaction.ts'

export const STALE_READ =
  'another call in this transaction has written in this service, and XA hides that work until the commit: let one call do all the work, or set the option independent if this one needs none of it'

export class SecondCalls {
  /**
   * By XID: the requests that have written in this process, until their branches are finished. This also covers
   * parallel calls, and callers that pass on no names of writers.
   */
  readonly #writers = new Map<string, Set<ManagedTransaction>>()

  mustRefuse(call: ManagedTransaction): boolean {
    const { writers, xid } = call
    const here = this.#writers.get(xid)
    const hasRival = here !== undefined && here.size > Number(here.has(call))
    return !writers.isIndependent && (writers.includesThisService || hasRival)
  }

  hasWriter(xid: string): boolean {
    return this.#writers.has(xid)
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
