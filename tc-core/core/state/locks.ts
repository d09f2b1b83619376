// The row locks of AT: which global transaction owns which row, and by which of its branches.
import { SlotMap, SmallMap } from '../../base/collections.ts'
import { holdingBytes, ownerBytes } from '../model/footprint.ts'
import type { Row } from '../model/lock-key.ts'
import type { Holding, Owner } from '../model/lock-owner.ts'
import { StringPool } from '../model/string-pool.ts'
import { PackedOwners } from '../packed/packed-owners.ts'

export interface Conflict {
  readonly row: Row
  readonly owner: Owner
  readonly branchId: bigint
}

/**
 * A row that several branches of one transaction hold, in the order in which they locked it. It is free when the last
 * one releases it.
 */
class Shared {
  #holdings: Holding[]
  /** All holdings before this index are released. */
  #first = 0
  /** Holdings that are not released. */
  count = 2

  constructor(first: Holding, second: Holding) {
    this.#holdings = [first, second]
  }

  get first(): Holding {
    while (this.#holdings[this.#first]!.isOver) this.#first++
    return this.#holdings[this.#first]!
  }

  /**
   * Returns false if the branch has the row already. A branch names all its rows at once, so it can only be the last
   * holding.
   */
  add(holding: Holding): boolean {
    if (this.#holdings.at(-1) === holding) return false
    this.#holdings.push(holding)
    this.count++
    return true
  }

  /**
   * Counts a release. There may be thousands of holdings, so the list is only cleaned up when half of them are
   * released.
   */
  leave(): void {
    this.count--
    if (this.#holdings.length < this.count * 2 + 8) return
    this.#holdings = this.#holdings.filter((holding) => !holding.isOver)
    this.#first = 0
  }
}

/** The holder of a row, or its holders. */
type Held = Holding | Shared

/** Rows by resource, then table, then primary key. */
type Rows = SlotMap<string, SmallMap<SmallMap<Held>>>

export class Locks {
  readonly owners: PackedOwners
  /** The owners whose transactions belong to other fragments. */
  readonly foreign = new SlotMap<string, Owner>()
  /** Number of locked rows. */
  count = 0
  lastSequence = 0
  /** The number of owners from each other fragment. */
  readonly #guests = new Map<number, number>()
  readonly #fragment: number
  /** The rows whose owners are not packed. */
  readonly #rows: Rows = new SlotMap()

  constructor(fragment: number, texts = new StringPool()) {
    this.#fragment = fragment
    this.owners = new PackedOwners(fragment, texts, {
      enter: (owner) => this.#enter(owner),
      leave: (owner) => this.#leave(owner)
    })
  }

  /** Finds the first of these rows that another transaction owns. */
  conflict(xid: string, resourceId: string, rows: readonly Row[]): Conflict | null {
    this.owners.wakeOwners(resourceId, rows)
    const tables = this.#rows.get(resourceId)
    if (!tables) return null
    for (const row of rows) {
      const held = tables.get(row.table)?.get(row.pk)
      if (!held) continue
      const { owner, branchId } = firstOf(held)
      if (owner.xid !== xid) return { row, owner, branchId }
    }
    return null
  }

  /**
   * Locks the rows for a branch. The caller has checked that there is no conflict. `fragment` is that of the
   * transaction.
   */
  lock(xid: string, branchId: bigint, resourceId: string, rows: readonly Row[], fragment: number): void {
    this.owners.wakeOwners(resourceId, rows)
    let owner = this.owners.get(xid)
    if (!owner) {
      owner = { xid, fragment, holdings: [], rollbacking: false, sequence: ++this.lastSequence, isIdle: false }
      this.owners.set(xid, owner)
      if (fragment !== this.#fragment) {
        this.foreign.set(xid, owner)
        this.#guests.set(fragment, (this.#guests.get(fragment) ?? 0) + 1)
      }
    }
    const holding: Holding = { owner, branchId, resourceId, rows: NO_ROWS, checkedAt: 0, isOver: false }
    const taken = rows.filter((row) => this.#take(holding, row))
    if (taken.length > 0) {
      // An array that grows item by item reserves room for 16. Most holdings have one row, and most owners one holding.
      holding.rows = taken.slice()
      this.owners.objectBytes += holdingBytes(holding)
      if (owner.holdings.length === 0) owner.holdings = [holding]
      else owner.holdings.splice(placeOf(owner.holdings, branchId + 1n), 0, holding)
    } else if (owner.holdings.length === 0) this.#forget(owner)
  }

  /** Returns false if the branch has the row already. */
  #take(holding: Holding, row: Row): boolean {
    const { owner, resourceId } = holding
    const tables = this.#rows.get(resourceId)
    const keys = tables?.get(row.table)
    const held = keys?.get(row.pk)
    if (!keys || !held) {
      if (keys) keys.set(row.pk, holding)
      else if (tables) tables.set(row.table, new SmallMap<Held>(row.pk, holding))
      else this.#rows.set(resourceId, new SmallMap(row.table, new SmallMap<Held>(row.pk, holding)))
      this.count++
      return true
    }
    const first = firstOf(held)
    if (first.owner !== owner) throw new Error(`row ${row.table}:${row.pk} is owned by ${first.owner.xid}`)
    if (held instanceof Shared) return held.add(holding)
    if (held === holding) return false
    keys.set(row.pk, new Shared(held, holding))
    return true
  }

  /** Whether the branch holds rows, or any branch of the transaction if branchId is 0n. */
  holds(xid: string, branchId: bigint): boolean {
    const owner = this.owners.get(xid)
    if (!owner || branchId === 0n) return owner !== undefined
    return owner.holdings[placeOf(owner.holdings, branchId)]?.branchId === branchId
  }

  /** The rows that a branch holds. */
  rowsOf(xid: string, branchId: bigint): readonly Row[] {
    const holdings = this.owners.get(xid)?.holdings ?? []
    return holdings.slice(placeOf(holdings, branchId), placeOf(holdings, branchId + 1n)).flatMap(({ rows }) => rows)
  }

  /** How many rows a branch holds. */
  countOf(xid: string, branchId: bigint): number {
    const holdings = this.owners.get(xid)?.holdings ?? []
    const own = holdings.slice(placeOf(holdings, branchId), placeOf(holdings, branchId + 1n))
    return own.reduce((sum, { rows }) => sum + rows.length, 0)
  }

  /** Frees the rows of this branch, or of the whole transaction if branchId is 0n. */
  unlock(xid: string, branchId: bigint): void {
    const owner = this.owners.get(xid)
    if (!owner) return
    const { holdings } = owner
    if (branchId === 0n) {
      for (const holding of holdings) {
        holding.isOver = true
        this.#free(holding, true)
      }
      return this.#forget(owner)
    }
    const place = placeOf(holdings, branchId)
    for (const holding of holdings.splice(place, placeOf(holdings, branchId + 1n) - place)) {
      holding.isOver = true
      this.#free(holding, false)
      this.owners.objectBytes -= holdingBytes(holding)
    }
    if (holdings.length === 0) this.#forget(owner)
  }

  /** The branches of this transaction that hold the row. */
  holdersOf(xid: string, resourceId: string, { table, pk }: Row): readonly bigint[] {
    const isRow = (row: Row) => row.pk === pk && row.table === table
    const holdings = this.owners.get(xid)?.holdings ?? []
    return holdings
      .filter((holding) => holding.resourceId === resourceId && holding.rows.some(isRow))
      .map(({ branchId }) => branchId)
  }

  /** Frees one row of a transaction, whichever of its branches hold it. */
  release(xid: string, resourceId: string, { table, pk }: Row): void {
    const owner = this.owners.get(xid)
    const tables = this.#rows.get(resourceId)
    const keys = tables?.get(table)
    const held = keys?.get(pk)
    if (!owner || !held || firstOf(held).owner !== owner) return
    const before = ownerBytes(owner)
    for (const holding of owner.holdings) {
      if (holding.resourceId !== resourceId) continue
      holding.rows = holding.rows.filter((row) => row.pk !== pk || row.table !== table)
    }
    owner.holdings = owner.holdings.filter(({ rows }) => rows.length > 0)
    this.owners.objectBytes += ownerBytes(owner) - before
    if (owner.holdings.length === 0) this.#forget(owner)
    keys!.delete(pk)
    this.count--
    if (keys!.size === 0) tables!.delete(table)
    if (tables!.size === 0) this.#rows.delete(resourceId)
  }

  /** Enters the rows of an owner that was unpacked. `count` stays, because it includes the rows of packed owners. */
  #enter({ holdings }: Owner): void {
    const { count } = this
    for (const holding of holdings) for (const row of holding.rows) this.#take(holding, row)
    this.count = count
  }

  /** Removes the rows of an owner that was packed. `count` stays. */
  #leave({ holdings }: Owner): void {
    const { count } = this
    for (const holding of holdings) this.#free(holding, true)
    this.count = count
  }

  #forget(owner: Owner): void {
    this.owners.delete(owner.xid)
    if (!this.foreign.delete(owner.xid)) return
    const left = this.#guests.get(owner.fragment)! - 1
    if (left > 0) this.#guests.set(owner.fragment, left)
    else this.#guests.delete(owner.fragment)
  }

  /** The highest number of another fragment whose transactions own rows here; -1 if there is none. */
  get lastGuest(): number {
    return Math.max(-1, ...this.#guests.keys())
  }

  /** @param isAll all branches of the transaction release their rows */
  #free(holding: Holding, isAll: boolean): void {
    const tables = this.#rows.get(holding.resourceId)
    for (const { table, pk } of holding.rows) {
      const keys = tables?.get(table)
      const held = keys?.get(pk)
      // Another branch held this row as well, and it has been freed already.
      if (!held) continue
      if (held instanceof Shared && !isAll) {
        held.leave()
        if (held.count === 1) keys!.set(pk, held.first)
        continue
      }
      keys!.delete(pk)
      this.count--
      if (keys!.size === 0) tables!.delete(table)
    }
    if (tables?.size === 0) this.#rows.delete(holding.resourceId)
  }
}

const NO_ROWS: readonly Row[] = []

function firstOf(held: Held): Holding {
  return held instanceof Shared ? held.first : held
}

/** Index of the first holding of this branch or a later one. Most searches are for the end. */
function placeOf(holdings: readonly Holding[], branchId: bigint): number {
  let low = 0
  let high = holdings.length
  if (high > 0 && holdings[high - 1]!.branchId < branchId) return high
  while (low < high) {
    const middle = (low + high) >> 1
    if (holdings[middle]!.branchId < branchId) low = middle + 1
    else high = middle
  }
  return low
}
