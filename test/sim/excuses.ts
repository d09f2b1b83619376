// What operators took on themselves: branches that no RM has to finish, and rows that are free before that.
import type { Action } from '../../tc-core/operator/operator.ts'
import { nameOf } from './names.ts'

export class Excuses {
  /** Counts, because an action may be requested again. */
  readonly #counts = new Map<string, number>()

  /**
   * An operator requests an action. It may take effect before the answer arrives, or without one. Returns a function for the case that it is
   * refused.
   */
  requested(action: Action): () => void {
    const key = keyOf(action)
    const add = (n: number) => void this.#counts.set(key, (this.#counts.get(key) ?? 0) + n)
    add(1)
    return () => add(-1)
  }

  /** Whether the branch may be left as it is. */
  branch(xid: string, branchId: bigint): boolean {
    return this.#has(xid) || this.#has(`${xid} ${branchId}`)
  }

  /** Whether phase two may go on after a pause. */
  goesOn(xid: string): boolean {
    return this.#has(`${xid} resume`) || this.#has(`${xid} retry`)
  }

  /** Whether the row may be free although the transaction is not done. */
  row(xid: string, row: string): boolean {
    return this.#has(`${xid} ${row}`)
  }

  #has(key: string): boolean {
    return (this.#counts.get(key) ?? 0) > 0
  }
}

function keyOf({ action, xid, branch, row }: Action): string {
  if (action === 'release') return `${xid} ${nameOf({ resourceId: row!.resource, table: row!.table, pk: row!.key })}`
  if (action === 'give-up') return xid
  if (action === 'mark') return branch === undefined ? xid : `${xid} ${branch}`
  return `${xid} ${action}`
}
