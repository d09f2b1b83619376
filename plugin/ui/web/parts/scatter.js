// Plots duration over time, with a link for each trace. Users without a pointer use the lists beside it.

import { useMemo, useState } from 'preact/hooks'
import { markOf } from '../model/marks.js'
import { dotOf, exact, percent, ticksOf, waterfallLink } from '../model/traces.js'
import { time } from '../texts/format.js'
import { t } from '../texts/text.js'
import { Name } from './basic.js'
import { html } from './html.js'
import { useDrag } from './use-drag.js'

/** @import { Dashboard, TraceSummary } from '../../../admin/traces/views.ts' */

const STEPS = [
  1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 14_400, 21_600, 43_200, 86_400, 172_800
].map((s) => s * 1000)
const SHORTEST = 1
const DAY_MS = 86_400_000

/** @param {{ of: Dashboard, onPeriod: (from: number, to: number) => void }} props */
export function Scatter({ of, onPeriod }) {
  const { points, from, to } = of
  const [near, setNear] = useState(/** @type {TraceSummary | null} */ (null))
  const drag = useDrag((a, b) => onPeriod(Math.floor(from + a * (to - from)), Math.ceil(from + b * (to - from))))
  // The scale is logarithmic, or one timeout would flatten everything else.
  const level = (/** @type {number | null} */ ms) => Math.log10(Math.max(SHORTEST, ms ?? 0))
  const levels = points.map(({ ms }) => level(ms))
  const low = Math.floor(Math.min(...levels))
  const high = Math.max(low + 1, ...levels) + 0.2
  const x = (/** @type {{ start: number, at?: number }} */ { start, at = start }) =>
    Math.min(1, Math.max(0, (at - from) / (to - from)))
  const y = (/** @type {number | null} */ ms) => percent(1 - (level(ms) - low) / (high - low))
  const lines = Array.from({ length: Math.floor(high - low) + 1 }, (_, i) => 10 ** (low + i))
  const dots = useMemo(
    () =>
      points.toReversed().map(
        (
          point
        ) => html`<a key=${point.xid} class=${dotOf(point)} href=${waterfallLink(point.xid)} tabindex="-1" draggable=${false}
          style=${{ left: percent(x(point)), top: y(point.ms) }} onPointerEnter=${() => setNear(point)} onPointerLeave=${() => setNear(null)}></a>`
      ),
    [of]
  )
  return html`<div class="scatter" aria-hidden="true" onPointerDown=${drag.start}>
    ${lines.map((ms) => html`<div key=${ms} class="level" style=${{ top: y(ms) }}><span>${ms < 1000 ? exact(ms) : t('unit.s', { n: ms / 1000 })}</span></div>`)}
    ${ticksOf(from, to, 6, STEPS).map((at) => html`<div key=${at} class="moment" style=${{ left: percent(x({ start: at })) }}><span>${to - from > 2 * DAY_MS ? time(at, { today: 0 }).slice(5, -3) : time(at, { today: at })}</span></div>`)}
    <div>${dots}</div>
    ${drag.selection}
    ${
      near &&
      html`<div class=${`tip ${x(near) > 0.5 ? 'before' : ''}`} style=${{ left: percent(x(near)), top: y(near.ms) }}>
        <strong><${Name} text=${near.name} /></strong>
        <span>${exact(near.ms)} · ${t(markOf(near) ?? `traceOutcome.${near.state}`)} · ${time(near.at ?? near.start)}</span>
      </div>`
    }
  </div>`
}
