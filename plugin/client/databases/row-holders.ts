// The global transactions for which this process has locked rows in XA branches.
import { Running } from '../common/running.ts'

export class RowHolders {
  readonly #byXid = new Running<string, { branches: number; readonly lockTimeout: number }>()

  /** Notes a branch of this transaction. Returns a function that removes it, and must be called only once. */
  add(xid: string, lockTimeout: number): () => void {
    const holder = this.#byXid.get(xid) ?? { branches: 0, lockTimeout }
    this.#byXid.set(xid, holder)
    holder.branches++
    return () => {
      if (--holder.branches === 0) this.#byXid.delete(xid)
    }
  }

  /** How long the transaction may wait for a further row, in ms. Undefined if it has no XA branch in this process. */
  lockTimeoutOf(xid: string): number | undefined {
    return this.#byXid.get(xid)?.lockTimeout
  }
}
