// Divides the rows of a request among their homes.
import { ALL_HERE, HERE } from '../../homes/lock-homes.ts'
import { homeIn } from '../../homes/lock-layout.ts'
import type { Row } from '../model/lock-key.ts'
import type { Context } from '../step/context.ts'
import { keeps } from '../step/rules.ts'

export type RowsByHome = ReadonlyMap<number, readonly Row[]>

export interface Division {
  /** The rows that this fragment guards. */
  readonly here: readonly Row[]
  /** All other rows, each with one home. */
  readonly away: RowsByHome
  /** The rows that are moving, with their second home. That is never this fragment. */
  readonly also: RowsByHome
}

const NONE: RowsByHome = new Map()

export function byHome(f: Context, resourceId: string, rows: readonly Row[]): Division {
  const { homes: first, layout } = f.settings
  const hasExceptions = layout.tables.length > 0
  if (first === ALL_HERE && !hasExceptions) return { here: rows, away: NONE, also: NONE }
  const isHere = (home: number) => home === HERE || home === f.state.fragment
  const here: Row[] = []
  let away: Map<number, Row[]> | undefined
  let also: Map<number, Row[]> | undefined
  for (const row of rows) {
    const { table, pk } = row
    const placed = hasExceptions ? layout.find(resourceId, table) : undefined
    const next = homeIn(placed?.move?.to ?? placed?.homes, first, resourceId, table, pk)
    const old = placed?.move && keeps(f, 'ask-both') ? homeIn(placed.homes, first, resourceId, table, pk) : next
    const [one, other] = isHere(next) ? [next, old] : [old, next]
    if (isHere(one)) here.push(row)
    else add((away ??= new Map()), one, row)
    if (other !== one && !isHere(other)) add((also ??= new Map()), other, row)
  }
  return { here, away: away ?? NONE, also: also ?? NONE }
}

/** Every other fragment that has to be asked, with all its rows. */
export function toAsk({ away, also }: Division): RowsByHome {
  if (also.size === 0) return away
  const all = new Map(away)
  for (const [home, rows] of also) all.set(home, [...(away.get(home) ?? []), ...rows])
  return all
}

function add(byHome: Map<number, Row[]>, home: number, row: Row): void {
  const rows = byHome.get(home)
  if (rows) rows.push(row)
  else byHome.set(home, [row])
}
