// Remembers which transactions were refused a row lately, so that people see who waits for it. A note of the leader, not state.
import { RecentMap } from '../../base/collections.ts'
import { MAX_WAITING } from '../../link/operator-lists.ts'
import type { Row } from '../model/lock-key.ts'
import { ConflictRanking } from './conflict-ranking.ts'

export interface Waiter {
  /** Empty for a local transaction (`@GlobalLock`). */
  readonly xid: string
  /** The last refusal (Unix ms). */
  at: number
  count: number
}

/** Nobody learns when a local transaction ends, so it only counts as waiting for the holder that has refused it. */
export const isGlobal = ({ xid }: Waiter): boolean => xid !== ''

/** Rows that are remembered. */
const ROWS = 1_000
/** Characters of a row's whole name. Rows with longer ones are not remembered. */
const MAX_KEY = 2_000

/** Who was refused a row. */
export interface Refused {
  readonly holder: string
  /** Since this holder has the row. */
  refusals: number
  /** The last few, in the order of their first refusals. */
  readonly waiters: Waiter[]
}

export class Conflicts {
  readonly #rows = new RecentMap<string, Refused>(ROWS)
  readonly ranking = new ConflictRanking()

  /** @param xid did not get the row, because `holder` has it */
  refused(resourceId: string, row: Row, xid: string, holder: string, now: number): void {
    if (resourceId.length + row.table.length + row.pk.length > MAX_KEY) return
    const key = keyOf(resourceId, row)
    this.ranking.add(key, holder, now)
    let refused = this.#rows.get(key)
    // Those who waited for the previous holder mostly still do.
    if (refused?.holder !== holder) refused = { holder, refusals: 0, waiters: refused?.waiters.filter(isGlobal) ?? [] }
    this.#rows.set(key, refused)
    refused.refusals++
    const { waiters } = refused
    const known = waiters.find((waiter) => waiter.xid === xid)
    if (known) {
      known.at = now
      known.count++
      return
    }
    if (waiters.length === MAX_WAITING) waiters.shift()
    waiters.push({ xid, at: now, count: 1 })
  }

  of(resourceId: string, row: Row): Readonly<Refused> | undefined {
    return this.#rows.get(keyOf(resourceId, row))
  }
}

function keyOf(resourceId: string, { table, pk }: Row): string {
  return JSON.stringify([resourceId, table, pk])
}

/** The row that a key of the ranking names. */
export function rowIn(key: string): { readonly resourceId: string; readonly row: Row } {
  const [resourceId, table, pk] = JSON.parse(key) as [string, string, string]
  return { resourceId, row: { table, pk } }
}
