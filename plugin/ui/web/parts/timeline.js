// The timeline of a transaction, as a picture. The list of events below it says the same in words.
import { axisOf } from '../model/axis.js'
import { lanesOf } from '../model/lanes.js'
import { now } from '../state/state.js'
import { duration } from '../texts/format.js'
import { t } from '../texts/text.js'
import { Name } from './basic.js'
import { html } from './html.js'

/** @import { TransactionDetail } from '../../../../tc-core/link/operator.ts' */

/** More lanes than this do not help to see what happened. */
const MAX_LANES = 40

/** @param {number} share */
const percent = (share) => `${(share * 100).toFixed(2)}%`

/** @param {{ of: TransactionDetail }} props */
export function Timeline({ of }) {
  const all = lanesOf(of, now.value)
  const lanes = all.slice(0, MAX_LANES + 1)
  const times = lanes.flatMap(({ bars, marks }) => [
    ...bars.flatMap(({ from, to }) => [from, to]),
    ...marks.map(({ at }) => at)
  ])
  const axis = axisOf(times)
  const last = Math.max(...times)
  return html`<figure class="timeline">
    <div aria-hidden="true">
      <div class="lane axis">
        <span></span>
        <div class="track">
          ${axis.ticks.map(
            ({ at, place }) =>
              html`<span key=${at} class="tick" style=${{ left: percent(place) }}>${at === of.begun ? '0' : `+${duration(at - of.begun)}`}</span>`
          )}
          <span class="tick last">+${duration(last - of.begun)}</span>
        </div>
      </div>
      ${lanes.map((lane) => html`<${LaneRow} key=${lane.branch?.id ?? ''} lane=${lane} of=${of} axis=${axis} />`)}
    </div>
    <figcaption class="quiet">
      ${t('timeline.turns')} ${!axis.isToScale && t('timeline.note')} ${all.length > lanes.length && t('timeline.more', { count: all.length - lanes.length })}
    </figcaption>
  </figure>`
}

/** @param {{ lane: import('../model/lanes.js').Lane, of: TransactionDetail, axis: import('../model/axis.js').Axis }} props */
function LaneRow({ lane: { branch, bars, marks, hidden }, of, axis }) {
  return html`<div class="lane">
    <div class="lane-name">
      ${branch === null ? html`<${Name} text=${of.application} />` : html`<span class="mode">${branch.mode}</span> <${Name} text=${branch.resource} />`}
    </div>
    <div class="track">
      ${axis.ticks.map(({ at, place }) => html`<i key=${at} class="grid" style=${{ left: percent(place) }}></i>`)}
      ${bars.map(({ from, to, tone, title, runs }, i) => {
        const [left, right] = [axis.place(from), axis.place(to)]
        const style = { left: percent(left), width: percent(right - left) }
        return html`<i key=${`b${i}`} class=${`bar ${tone}${runs ? ' runs' : ''}`} style=${style} title=${`${title} · ${duration(to - from)}`}></i>`
      })}
      ${marks.map(({ at, tone, title }, i) => html`<i key=${`m${i}`} class=${`mark ${tone}`} style=${{ left: percent(axis.place(at)) }} title=${title}></i>`)}
      ${hidden > 0 && html`<span class="hidden-tries">${t('timeline.tries', { count: hidden })}</span>`}
    </div>
  </div>`
}
