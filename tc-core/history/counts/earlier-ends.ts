// A killed leader has not written its last counts. The next one counts those transactions from the log, and notes a gap
// if it does not have them all.
import { lineOf, newTally, outcomeOf, talliesIn, timeIn } from '../../counts/tally.ts'
import type { Period } from '../../operator/periods.ts'
import type { EarlierEnds } from '../ended.ts'
import { untimedLines } from './untimed.ts'

export interface Recovered {
  readonly lines: readonly string[]
  readonly gaps: readonly Period[]
}

/**
 * @param counted the last record whose transactions are in the stored counts, and when they began to be counted
 * @param since when this leader began (Unix ms)
 * @param stored reads the latest lines of the counts
 */
export async function recover(
  { list, lacksAnyAfter, recorded }: EarlierEnds,
  counted: { readonly index: number; readonly at: number },
  since: number,
  stored: () => Promise<readonly string[]>
): Promise<Recovered> {
  const uncounted = list.filter(({ index }) => index > counted.index)
  const untimed = uncounted.map(({ session, end }) => ({ session, outcome: outcomeOf(end.status), at: end.at }))
  const upTo = list.length > uncounted.length ? await recorded() : counted.index
  const lost = list.filter(({ index }) => index > upTo && index <= counted.index).map(({ session }) => session.xid)
  return {
    lines: [...untimedLines(untimed), ...(lost.length > 0 ? lostExamples(await stored(), new Set(lost)) : [])],
    gaps: (await lacksAnyAfter(counted.index))
      ? [{ kind: 'left-out', from: Math.min(counted.at, since), to: since }]
      : []
  }
}

/**
 * The counts are written more often than the history, so they may have examples whose own pages say that their duration
 * is unknown. Returns lines that take those back.
 */
function lostExamples(lines: readonly string[], xids: ReadonlySet<string>): string[] {
  return lines.flatMap((line) => {
    const tallies = talliesIn(line).flatMap((tally) => {
      const lost = tally.slowest.flatMap(([, , xid]) => (xids.has(xid) ? xid : []))
      return lost.length > 0 ? { ...newTally(tally), lost } : []
    })
    return tallies.length > 0 ? lineOf(timeIn(line), tallies) : []
  })
}
