// Moves the locks of a table to another home. This file is the part of the old home. No lock is copied, and no
// transaction waits for the move.
//
// Nodes learn of a new layout at different times, so three kinds of requests can exist (by-home.ts):
//
//   the asker's layout is from    it locks the row at
//   before the move               the old home
//   during the move               both homes
//   after the move                the new home
//
// Two transactions that want the same row must meet at one home. Only the first and the last kind could miss each
// other, so the move ends only when the first kind has no locks and can get none:
// 1. The cluster log begins the move.
// 2. The old home logs a *fence*. From then on it refuses requests with an older layout, also those of its own
//    transactions. Gateways send these requests again.
// 3. The old home *drains*: it waits until every transaction that had locks here before the fence has freed its rows of
//    the table. Then the new home knows every holder.
// 4. When the fence and these releases are in its log, the old home reports that it has drained. The cluster log ends
//    the move when all old homes have done so (cluster/automation/move-ends.ts).
//
// The fence is replicated state, but the progress of a drain is not: a new leader begins step 3 again. A transaction
// that keeps its rows, such as a failed rollback, delays the end of the move until it frees them.

import type { PlacedTable, TableName } from '../../homes/lock-layout.ts'
import { LayoutFenced } from '../model/effects.ts'
import { Drained } from '../model/lock-messages.ts'
import type { Owner } from '../model/lock-owner.ts'
import type { Due } from '../model/timers.ts'
import { type Line, Packed } from '../packed/packed-map.ts'
import type { Context } from '../step/context.ts'
import { keeps } from '../step/rules.ts'

/** The fence waits this long (ms), so that all healthy nodes know of the move before any request is refused. */
export const FENCE_DELAY_MS = 200
/** Time between two looks at an owner that still has rows (ms). */
const PERIOD_MS = 50
/** Owners that are looked at in one step, and the most that are remembered as holders. */
const SLICE = 256
const MAX_HOLDERS = 1_024

/** The drains of the moves that take rows away from this fragment. */
export class Drains {
  readonly #f: Context
  readonly #byVersion = new Map<number, Drain>()

  constructor(f: Context) {
    this.#f = f
  }

  /** Begins and ends drains, so that they match the layout. */
  follow(now: number): void {
    const { settings, state, timers } = this.#f
    const moving = settings.layout.tables.filter(({ move }) => move?.from.includes(state.fragment))
    const versions = new Set(moving.map(({ move }) => move!.version))
    for (const version of state.drained) if (!versions.has(version)) state.drained.delete(version)
    for (const [version, drain] of this.#byVersion) {
      if (versions.has(version)) continue
      timers.remove(drain)
      this.#byVersion.delete(version)
    }
    for (const table of moving) {
      if (this.#byVersion.has(table.move!.version)) continue
      const drain = new Drain(this.#f, table)
      this.#byVersion.set(table.move!.version, drain)
      timers.set(drain, now + FENCE_DELAY_MS)
    }
  }
}

/**
 * The drain of one table. A lock does not say by which layout it was taken, so an owner counts as *older* if it
 * existed when this leader first saw the fence.
 */
class Drain implements Due {
  at = 0
  heapIndex = -1
  readonly #f: Context
  readonly #table: TableName
  readonly #version: number
  /** The sequences of the last older owner, and of the last one that was looked at. */
  #last: number | null = null
  #seen = 0
  /**
   * The iterator over the owners. It is kept only from one slice to the next, because an idle iterator takes more
   * memory with each transaction.
   */
  #line: Line<Owner> | null = null
  /** The XIDs of older owners that had rows of the table. */
  readonly #holders: string[] = []

  constructor(f: Context, table: PlacedTable) {
    this.#f = f
    this.#table = table
    this.#version = table.move!.version
  }

  due(): void {
    const f = this.#f
    const { state } = f
    const version = this.#version
    if (state.drained.has(version)) return
    if (state.fence < version) f.emit({ type: LayoutFenced.code, xid: '', version })
    this.#last ??= keeps(f, 'drain') ? state.locks.lastSequence : 0
    const holders = this.#holders
    while (holders.length > 0 && !this.#holds(state.locks.owners.get(holders.at(-1)!))) holders.pop()
    const isSearching = this.#search(this.#last)
    if (!isSearching) this.#line = null
    // The message is repeated until it arrives.
    if (!isSearching && holders.length === 0)
      f.send(state.fragment, { type: Drained.code, version }, keeps(f, 'drain-logged') ? 'confirmed' : 'now')
    f.timers.set(this, f.now + (isSearching ? 1 : PERIOD_MS))
  }

  /** Looks at the next owners. Returns whether to go on at once. */
  #search(last: number): boolean {
    const { owners } = this.#f.state.locks
    for (let n = 0; n < SLICE; n++) {
      if (this.#seen >= last || this.#holders.length >= MAX_HOLDERS) return false
      const next = (this.#line ??= owners.line()).after(this.#seen)
      this.#seen = next?.sequence ?? last
      const owner = next instanceof Packed ? owners.copy(next.number) : next
      if (this.#holds(owner)) this.#holders.push(owner!.xid)
    }
    return true
  }

  /** Whether this is an older owner with rows of the table. */
  #holds(owner: Owner | null | undefined): boolean {
    const { resourceId, table } = this.#table
    if (!owner || owner.sequence > this.#last!) return false
    return owner.holdings.some((held) => held.resourceId === resourceId && held.rows.some((row) => row.table === table))
  }
}

/** Whether the fence refuses another fragment's request, whose homes were chosen by this version of the layout. */
export function isFenced(f: Context, version: number): boolean {
  return version < f.state.fence && keeps(f, 'fence')
}

/** Whether this leader's own layout is older than the fence, which a predecessor with a newer layout has logged. */
export function isBehindOwnFence(f: Context): boolean {
  return f.settings.layout.version < f.state.fence && keeps(f, 'fence-own')
}
