// The global transactions for which this process has locked rows in XA branches.

export class RowHolders {
  readonly #byXid = new Map<string, { branches: number; readonly lockTimeout: number }>()

  /** Returns a function that undoes it, to be called once. */
  add(xid: string, lockTimeout: number): () => void {
    const holder = this.#byXid.get(xid) ?? { branches: 0, lockTimeout }
    this.#byXid.set(xid, holder)
    holder.branches++
    return () => {
      if (--holder.branches === 0) this.#byXid.delete(xid)
    }
  }

  /** How long it may wait for a further row, in ms. Undefined if it holds none. */
  lockTimeoutOf(xid: string): number | undefined {
    return this.#byXid.get(xid)?.lockTimeout
  }
}
