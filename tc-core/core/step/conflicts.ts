// Remembers which transactions were refused a row lately, so that people see who waits for it. A note of the leader, not state.
import { RecentMap } from '../../base/collections.ts'
import type { Row } from '../model/lock-key.ts'

export interface Waiter {
  /** Empty for a local transaction (`@GlobalLock`). */
  readonly xid: string
  /** The last refusal (Unix ms). */
  at: number
  count: number
}

/** Rows that are remembered, and transactions for each of them. */
const ROWS = 1_000
const WAITERS = 10
/** Characters of a row's whole name. Rows with longer ones are not remembered. */
const MAX_KEY = 2_000

export class Conflicts {
  readonly #rows = new RecentMap<string, Waiter[]>(ROWS)

  refused(resourceId: string, row: Row, xid: string, now: number): void {
    if (resourceId.length + row.table.length + row.pk.length > MAX_KEY) return
    const key = keyOf(resourceId, row)
    const waiters = this.#rows.get(key) ?? []
    const known = waiters.find((waiter) => waiter.xid === xid)
    if (known) {
      known.at = now
      known.count++
      return
    }
    if (waiters.length === WAITERS) waiters.shift()
    waiters.push({ xid, at: now, count: 1 })
    this.#rows.set(key, waiters)
  }

  /** Who was refused this row, in the order of the first refusals. */
  of(resourceId: string, row: Row): readonly Waiter[] {
    return this.#rows.get(keyOf(resourceId, row)) ?? []
  }
}

function keyOf(resourceId: string, { table, pk }: Row): string {
  return JSON.stringify([resourceId, table, pk])
}
