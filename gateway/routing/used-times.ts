// The milliseconds that this gateway has put into XIDs. When a wrong clock is corrected, XIDs get the right time again,
// because the history finds and expires transactions by it. But no millisecond is ever used twice.
import { STEP_MS } from '../../tc-core/base/wall-clock.ts'
import { EPOCH_MS } from '../../tc-core/wire/xid.ts'

const MAX_RANGES = 16

export class UsedTimes {
  /** The used ranges, in order. The first covers all times before the epoch, whose ids would be negative. */
  readonly #ranges = [{ from: Number.NEGATIVE_INFINITY, to: EPOCH_MS }]

  /** Takes the first unused millisecond from `now` on. */
  take(now: number): number {
    const ranges = this.#ranges
    const i = ranges.findLastIndex(({ from }) => from <= now)
    const range = ranges[i]!
    const ms = Math.max(now, range.to + 1)
    if (ms === ranges[i + 1]?.from) return this.take(ms)
    if (ms - range.to <= STEP_MS) range.to = ms
    else ranges.splice(i + 1, 0, { from: ms, to: ms })
    if (ranges.length > MAX_RANGES) this.#closeSmallestGap()
    return ms
  }

  #closeSmallestGap(): void {
    const ranges = this.#ranges
    const gaps = ranges.slice(1).map(({ from }, i) => from - ranges[i]!.to)
    const i = gaps.indexOf(Math.min(...gaps))
    ranges[i]!.to = ranges.splice(i + 1, 1)[0]!.to
  }
}
