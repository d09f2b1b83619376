// The part of the cluster's state that says which tables have left their first homes: see homes/lock-layout.ts.
import { list, text16, u16, u53 } from '../../base/fields.ts'
import { type MessageOf, schema } from '../../base/schema.ts'
import { isSameTable, type Layout, type PlacedTable } from '../../homes/lock-layout.ts'

/** Gives new homes to a table that is not moving. An empty `to` means the homes of the first layout. */
export const MoveBegun = schema(13, 'moveBegun', { resourceId: text16, table: text16, to: list(u16), rate: u53 })
/** All old homes have reported for the move with this version, so only the new ones count. */
export const MoveEnded = schema(14, 'moveEnded', { version: u53 })

export class TablePlacement implements Layout {
  version = 0
  /** Never changed, only replaced. */
  tables: readonly PlacedTable[] = []
  /**
   * The highest fragment that a table has ever moved to; -1 if there is none. Other fragments may still have to free
   * rows there.
   */
  lastHome = -1

  /** @param fragments the number of fragments in the first layout */
  begin({ resourceId, table, to, rate }: MessageOf<typeof MoveBegun>, fragments: number): void {
    const known = this.tables.find((one) => isSameTable(one, { resourceId, table }))
    const homes = known?.homes ?? []
    const from = homes.length > 0 ? homes : Array.from({ length: fragments }, (_, fragment) => fragment)
    const move = { version: ++this.version, from, to }
    this.tables = [...this.tables.filter((one) => one !== known), { resourceId, table, homes, move, rate }]
    this.lastHome = Math.max(this.lastHome, ...to)
  }

  end(version: number): void {
    this.version++
    this.tables = this.tables.flatMap((one) => {
      if (one.move?.version !== version) return one
      return one.move.to.length === 0 ? [] : { ...one, homes: one.move.to, move: null }
    })
  }

  /** Whether the fragment guards rows of a table that has moved, or is about to. */
  isHome(fragment: number): boolean {
    return this.tables.some(({ homes, move }) => homes.includes(fragment) || move?.to.includes(fragment))
  }
}
