// The tables whose rows have other homes than the first layout gives them (lock-homes.ts), and the moves between homes.
// The cluster log decides both. Processes learn of a change at different times: core/locking/drain.ts says why that is
// safe.
import { crc32 } from 'node:zlib'
import type { LockHomes } from './lock-homes.ts'

export interface TableName {
  readonly resourceId: string
  readonly table: string
}

/** The fragments that share the rows of a table. Empty: those of the first layout. */
export type Homes = readonly number[]

export interface TableMove {
  /** The version of the layout with which the move began. It identifies the move. */
  readonly version: number
  /** The fragments that may have locks from before the move. */
  readonly from: readonly number[]
  readonly to: Homes
}

export interface PlacedTable extends TableName {
  /** During a move, these are the old homes. */
  readonly homes: Homes
  readonly move: TableMove | null
  /** Branches per second that locked its rows when it left the first layout. */
  readonly rate: number
}

export interface Layout {
  /** Grows when a move begins or ends. */
  readonly version: number
  readonly tables: readonly PlacedTable[]
}

export const FIRST_LAYOUT: Layout = { version: 0, tables: [] }

/**
 * Tables that can be away from their first homes at the same time, and the characters of their names. Every process
 * holds the whole list.
 */
export const MAX_PLACED_TABLES = 256
export const MAX_PLACED_NAME = 512

/** The newest layout that a process knows. Its fragments share it. */
export class LockLayout implements Layout {
  version = 0
  tables: readonly PlacedTable[] = []
  #byResource = new Map<string, Map<string, PlacedTable>>()

  constructor(layout = FIRST_LAYOUT) {
    this.adopt(layout)
  }

  /** Returns false if the layout is not newer. */
  adopt({ version, tables }: Layout): boolean {
    if (version <= this.version) return false
    this.version = version
    this.tables = tables
    const groups = [...Map.groupBy(tables, ({ resourceId }) => resourceId)]
    this.#byResource = new Map(groups.map(([id, some]) => [id, new Map(some.map((one) => [one.table, one]))]))
    return true
  }

  find(resourceId: string, table: string): PlacedTable | undefined {
    return this.#byResource.get(resourceId)?.get(table)
  }
}

/** The one of `homes` that guards a row. This must never change: stored layouts depend on it. */
export function homeIn(
  homes: Homes | undefined,
  first: LockHomes,
  resourceId: string,
  table: string,
  pk: string
): number {
  if (homes === undefined || homes.length === 0) return first.of(resourceId, table, pk)
  return homes[homes.length === 1 ? 0 : crc32(pk) % homes.length]!
}

/** The homes that a table has, or will have after its move. */
export function finalHomes({ homes, move }: PlacedTable): Homes {
  return move?.to ?? homes
}

export function isSameTable(a: TableName, b: TableName): boolean {
  return a.table === b.table && a.resourceId === b.resourceId
}
