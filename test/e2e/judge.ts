// The judge records everything that clients requested and what was acknowledged, and checks at the end whether all of it is true. It only uses what
// clients see.

export type Decision = 'commit' | 'rollback'

interface BranchRecord {
  readonly branchId: bigint
  /** Phase-two calls that the RM got. */
  readonly calls: Decision[]
}

interface TransactionRecord {
  readonly xid: string
  readonly branches: Map<bigint, BranchRecord>
  /** Rows that the transaction has locked, as far as clients can know. */
  readonly rows: Set<string>
  /** What its TM has requested, or null. */
  asked: Decision | null
  /** What the TM's request was answered with, or null. */
  acknowledged: Decision | null
}

const COMMIT_STATUSES = new Set([2, 3, 8, 9])
const ROLLBACK_STATUSES = new Set([4, 5, 6, 7, 11, 13])

export class Judge {
  readonly transactions = new Map<string, TransactionRecord>()
  readonly breaches: string[] = []
  readonly #owners = new Map<string, string>()
  /** Calls that the RM got before it handled the answer to the registration, by XID and branch. */
  readonly #early = new Map<string, Decision[]>()
  conflicts = 0

  begun(xid: string): void {
    if (this.transactions.has(xid)) this.#breach(`${xid} was begun twice`)
    const record = { xid, branches: new Map(), rows: new Set<string>(), asked: null, acknowledged: null }
    this.transactions.set(xid, record)
  }

  registered(xid: string, branchId: bigint, rows: readonly string[]): void {
    const transaction = this.#known(xid)
    if (transaction.branches.has(branchId)) this.#breach(`branch ${branchId} of ${xid} was given twice`)
    const early = this.#early.get(`${xid} ${branchId}`) ?? []
    transaction.branches.set(branchId, { branchId, calls: [...early] })
    // The rollback has already freed its rows.
    if (early.includes('rollback')) return
    for (const row of rows) {
      const owner = this.#owners.get(row)
      if (owner !== undefined && owner !== xid) this.#breach(`${row} was granted to ${xid} while ${owner} had it`)
      this.#owners.set(row, xid)
      transaction.rows.add(row)
    }
  }

  /** The TM requests the end. From now on the coordinator may free the rows of a commit at any time. */
  asks(xid: string, decision: Decision): void {
    const transaction = this.#known(xid)
    transaction.asked = decision
    if (decision === 'commit') this.#free(transaction)
  }

  /** The TM has given up. The transaction may time out, and its rows may be freed branch by branch. */
  abandoned(xid: string): void {
    this.#free(this.#known(xid))
  }

  /** The coordinator has reported this global status. */
  told(xid: string, status: number): void {
    const transaction = this.#known(xid)
    const decision = COMMIT_STATUSES.has(status) ? 'commit' : ROLLBACK_STATUSES.has(status) ? 'rollback' : null
    if (status === 15) this.#breach(`${xid} is said to be Finished, though it ended lately`)
    if (decision === null) return
    if (transaction.acknowledged !== null && transaction.acknowledged !== decision) {
      this.#breach(`${xid} is said to ${decision} after it was said to ${transaction.acknowledged}`)
    }
    transaction.acknowledged = decision
  }

  /** The RM got a phase-two call. */
  called(xid: string, branchId: bigint, decision: Decision): void {
    const transaction = this.transactions.get(xid)
    if (!transaction) return
    const branch = transaction.branches.get(branchId)
    // A branch may be called even if its registration was not acknowledged.
    const key = `${xid} ${branchId}`
    if (branch) branch.calls.push(decision)
    else this.#early.set(key, [...(this.#early.get(key) ?? []), decision])
    if (decision === 'commit' && transaction.asked !== 'commit') this.#breach(`${xid} commits, and nobody asked`)
    if (decision === 'rollback') this.#free(transaction)
  }

  #free(transaction: TransactionRecord): void {
    for (const row of transaction.rows) if (this.#owners.get(row) === transaction.xid) this.#owners.delete(row)
    transaction.rows.clear()
  }

  /** The final check: each transaction has one decision, which its TM was told, and which was sent to every branch. */
  verdict(): string[] {
    for (const { xid, branches, acknowledged } of this.transactions.values()) {
      const heard = new Set([...branches.values()].flatMap((branch) => branch.calls))
      if (heard.size > 1) this.#breach(`${xid} both commits and rolls back`)
      const decision = acknowledged ?? [...heard][0] ?? 'rollback'
      for (const { branchId, calls } of branches.values()) {
        if (!calls.includes(decision)) this.#breach(`branch ${branchId} of ${xid} never heard of the ${decision}`)
      }
      if ([...heard].some((other) => other !== decision))
        this.#breach(`${xid} was told to ${decision}, its branches were not`)
    }
    return this.breaches
  }

  #known(xid: string): TransactionRecord {
    const transaction = this.transactions.get(xid)
    if (!transaction) throw new Error(`the judge does not know ${xid}`)
    return transaction
  }

  #breach(text: string): void {
    this.breaches.push(text)
  }
}
