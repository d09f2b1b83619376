// What the history lacks. Without this, a search that finds nothing would prove nothing.

import type { Omission, Searched } from '../operator/operator.ts'
import { joinPeriods, type Period } from '../operator/periods.ts'
import { type Catalog, type Kind, ORDINARY, type Row, reachOf } from './catalog.ts'

/** The catalog keeps at most this many periods of one kind: it is in every segment, so it must stay small. */
const MAX_PERIODS = 32

/** An omission that the catalog does not have yet. */
interface Pending {
  readonly kind: Period['kind']
  from: number
  to: number
  /** The last record of the log that the omission concerns. */
  index: number
}

/** The transactions that a replica has left out, until the catalog says so, or another leader has recorded them. */
export class Omissions {
  #list: Pending[] = []

  get periods(): Period[] {
    return this.#list.map(({ kind, from, to }) => ({ kind, from, to }))
  }

  get isEmpty(): boolean {
    return this.#list.length === 0
  }

  /**
   * @param index the record in which the transaction has ended; omit it if no other leader can have recorded the
   * transaction
   */
  add(of: Kind, begun: number, index = Number.POSITIVE_INFINITY): void {
    const kind = of === ORDINARY ? 'commits-left-out' : 'left-out'
    for (const one of this.#list) {
      if (one.kind !== kind || Number.isFinite(one.index) !== Number.isFinite(index)) continue
      one.from = Math.min(one.from, begun)
      one.to = Math.max(one.to, begun)
      one.index = Math.max(one.index, index)
      return
    }
    this.#list.push({ kind, from: begun, to: begun, index })
  }

  /** The catalog accounts for all records up to this one. */
  recorded(upTo: number): void {
    if (!this.isEmpty) this.#list = this.#list.filter(({ index }) => index > upTo)
  }

  /** The catalog has these periods now. */
  noted(periods: readonly Period[]): void {
    this.#list = this.#list.filter(
      (one) => !periods.some(({ kind, from, to }) => kind === one.kind && from <= one.from && to >= one.to)
    )
  }
}

/** @param since periods that have ended before are forgotten, unless a segment is as old */
export function withOmissions(catalog: Catalog, added: readonly Period[], since: number): Catalog {
  const oldest = Math.min(since, ...catalog.rows.map(({ from }) => from))
  const omissions = [...(catalog.omissions ?? []), ...added].filter(({ to }) => to >= oldest)
  return { ...catalog, omissions: joinPeriods(omissions, MAX_PERIODS) }
}

/**
 * What a search of the whole history covers.
 * @param unwritten what is not in the catalog yet: omissions, and when the waiting transactions began
 */
export function coverageOf(
  catalog: Catalog,
  unwritten: {
    readonly periods: readonly Period[]
    readonly begins: readonly number[]
    readonly hasShortened?: boolean
  },
  isLost: (row: Row) => boolean
): Searched {
  const { rows } = catalog
  const of = (kind: Period['kind'], some: readonly Row[]) => some.map(({ from, to }) => ({ kind, from, to }))
  const unknown = rows.filter(({ notesOmissions }) => !notesOmissions)
  const periods = [...(catalog.omissions ?? []), ...unwritten.periods, ...of('left-out', rows.filter(isLost))]
  const omissions: Omission[] = [...joinPeriods(periods, MAX_PERIODS), ...joinPeriods(of('unknown', unknown), 1)]
  for (const [kind, to] of reachOf(catalog).entries())
    if (to > 0) omissions.push({ kind: kind === ORDINARY ? 'commits-deleted' : 'deleted', to })
  if (unwritten.hasShortened || rows.some(({ hasShortened }) => hasShortened)) omissions.push({ kind: 'shortened' })
  const begins = rows.map(({ from }) => from).concat(unwritten.begins)
  return { since: begins.length > 0 ? begins.reduce((a, b) => Math.min(a, b)) : null, gaps: omissions }
}
