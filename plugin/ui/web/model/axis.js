// The time axis of a transaction. Milliseconds of work and hours of retries have to be legible side by side, so long pauses take less room than they
// would to scale. A short transaction is drawn to scale.

/** @typedef {{ isToScale: boolean, place: (time: number) => number, ticks: readonly { at: number, place: number }[] }} Axis */

/** Ticks are at least this far apart, as a share of the width, so that their labels do not meet. The last label ends where the axis does. */
const TICK_GAP = 0.16

const TO_SCALE_MS = 30_000

/**
 * @param {readonly number[]} times Unix ms; the axis reaches from the first to the last
 * @returns {Axis} places are shares of the width, 0 to 1
 */
export function axisOf(times) {
  const sorted = [...new Set(times)].sort((a, b) => a - b)
  const isToScale = (sorted.at(-1) ?? 0) - (sorted[0] ?? 0) <= TO_SCALE_MS
  const room = (/** @type {number} */ ms) => (isToScale ? ms : Math.log10(1 + ms))
  const places = [0]
  for (const [i, time] of sorted.entries()) {
    if (i > 0) places.push((places[i - 1] ?? 0) + room(time - (sorted[i - 1] ?? time)))
  }
  const total = places.at(-1) || 1
  const place = (/** @type {number} */ time) => {
    const next = sorted.findIndex((at) => at >= time)
    if (next === -1) return 1
    const [to = 0, end = 0] = [sorted[next], places[next]]
    if (next === 0 || to === time) return end / total
    const [from = 0, begin = 0] = [sorted[next - 1], places[next - 1]]
    return (begin + ((end - begin) * (time - from)) / (to - from)) / total
  }
  return { isToScale, place, ticks: ticksOf(sorted, place) }
}

/**
 * @param {readonly number[]} sorted
 * @param {(time: number) => number} place
 */
function ticksOf(sorted, place) {
  const ticks = []
  let last = Number.NEGATIVE_INFINITY
  for (const at of sorted) {
    const here = place(at)
    if (here - last < TICK_GAP || here > 1 - 2 * TICK_GAP) continue
    ticks.push({ at, place: here })
    last = here
  }
  return ticks
}
