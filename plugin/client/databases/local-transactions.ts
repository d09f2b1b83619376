// The explicit local transactions that are open on wrapped pools. A message that is added during one of them may
// announce its work. So if that work is rolled back, the global transaction must not commit. Dropping the message
// instead could lose one that concurrent code has added.

import { SeataError } from '../common/errors.ts'
import { Running } from '../common/running.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import type { Sql } from './sql/sql.ts'

export class LocalTransactions {
  readonly #byXid = new Running<string, Set<LocalTransaction>>()

  begin(owner: ManagedTransaction): LocalTransaction {
    const open = this.#byXid.get(owner.xid) ?? new Set()
    this.#byXid.set(owner.xid, open)
    const local: LocalTransaction = new LocalTransaction(owner, () => {
      if (open.delete(local) && open.size === 0) this.#byXid.delete(owner.xid)
    })
    open.add(local)
    return local
  }

  noteMessage(xid: string, name: string): void {
    for (const local of this.#byXid.get(xid) ?? []) local.noteMessage(name)
  }
}

export class LocalTransaction {
  readonly owner: ManagedTransaction
  readonly #onEnd: () => void
  /** The last message, and the savepoints that came after it. */
  #message: { readonly name: string; readonly savepoints: Set<string> } | undefined
  #releaseOwner: (() => void) | undefined
  #stopListening: (() => void) | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(owner: ManagedTransaction, onEnd: () => void) {
    this.owner = owner
    this.#onEnd = onEnd
  }

  noteMessage(name: string): void {
    this.#message = { name, savepoints: new Set() }
    if (!this.owner.isEnded) this.#holdOwner()
  }

  #holdOwner(): void {
    this.#releaseOwner ??= this.owner.hold()
    this.owner.awaitedLocals.add(this)
  }

  /**
   * Makes the global commit wait for the end of this local transaction, because a route may answer before its local
   * COMMIT. If the wait exceeds `maxMs`, the global transaction rolls back.
   */
  delayCommit(maxMs: number): void {
    const { owner } = this
    if (owner.isEnded || this.#stopListening) return
    this.#holdOwner()
    const giveUp = () => {
      const text = `a local transaction was still open ${maxMs} ms after the work had ended: commit it first`
      owner.markFailed(new SeataError('SEATA_LOCAL_TRANSACTION_LOST', text, { xid: owner.xid }))
      this.#releaseOwner!()
    }
    this.#stopListening = owner.onWait(() => (this.#timer = setTimeout(giveUp, maxMs)))
  }

  noteStatement(sql: Sql): void {
    if (!this.#message) return
    const { savepoints } = this.#message
    for (const { verb, name } of sql.savepoints) {
      if (verb === 'savepoint') savepoints.add(name)
      else if (verb === 'release') savepoints.delete(name)
      else if (!savepoints.has(name)) this.#forbidCommit()
    }
  }

  end(isCommitted: boolean): void {
    if (!isCommitted) this.#forbidCommit()
    this.owner.awaitedLocals.delete(this)
    this.#releaseOwner?.()
    this.#stopListening?.()
    clearTimeout(this.#timer)
    this.#onEnd()
  }

  #forbidCommit(): void {
    if (!this.#message) return
    const text = `${this.#message.name} was called during local work that was rolled back: call it after the local commit`
    this.owner.markFailed(new SeataError('SEATA_LOCAL_TRANSACTION_LOST', text, { xid: this.owner.xid }))
  }
}
