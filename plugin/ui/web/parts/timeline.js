// The timeline of a transaction: its cause in a sentence, and one lane for each service, until its caller had the
// answer.
import { causeText, exact, percent, ticksOf } from '../model/traces.js'
import { count } from '../texts/format.js'
import { t, visible } from '../texts/text.js'
import { Linked, Name, Notice } from './basic.js'
import { html } from './html.js'
import { TimeShares } from './time-shares.js'

/** @import { Lane, TraceView } from '../../../admin/traces/views.ts' */

/** Later calls lengthen the axis by at most this factor, and are then drawn at its end. */
const BEYOND = 1.1

/** @param {Lane['bars'][number]} bar */
const labelOf = ({ phase, kind }) => (phase === 'wait' && kind !== 'rm' ? t(`timeKind.${kind}`) : t(`phase.${phase}`))

/** @param {{ of: TraceView }} props */
export function Timeline({ of }) {
  const { state, spans, shares, unavailable } = of
  const caveats = [
    state === 'open' ? t('trace.running') : spans.some((span) => span.missing) && t('trace.missing'),
    state === 'stuck' && !of.recorded && t('trace.lastSeen'),
    of.dropped > 0 && t('trace.dropped', { number: count(of.dropped) }),
    unavailable.length > 0 && t('traces.incomplete', { processes: unavailable.map(visible).join(', ') })
  ].filter(Boolean)
  return html`
    <div class=${`panel verdict ${state}`} data-kind=${shares[0]?.kind}>
      <p class="cause"><${Linked} text=${causeText(of.cause)} /></p>
      ${of.ms !== null && html`<${TimeShares} of=${shares} inline />`}
    </div>
    ${caveats.length > 0 && html`<${Notice} tone="warn">${caveats.join(' ')}<//>`}
    ${of.ms !== null && html`<${ServiceLanes} of=${of} />`}
  `
}

/** @param {{ of: TraceView & { ms: number } }} props */
function ServiceLanes({ of: { lanes, ms, outline } }) {
  const all = lanes.flatMap(({ bars }) => bars)
  const total =
    Math.min(
      ms * BEYOND,
      all.reduce((end, { to }) => Math.max(end, to), ms)
    ) || 1
  const share = (/** @type {number} */ at) => Math.min(1, at / total)
  const ticks = ticksOf(0, total * 0.92, 6)
  const longest = Math.max(...lanes.map((lane) => lane.ms))
  const kinds = new Map(all.map((bar) => [labelOf(bar), bar]))
  return html`<section class="panel services" aria-label=${t('trace.services')}>
    <div class="service quiet small-text">
      <span>${t('trace.services')}</span>
      <div aria-hidden="true">${ticks.map((at) => html`<span key=${at} style=${{ left: percent(share(at)) }}>${exact(at)}</span>`)}</div>
      <span>${t('trace.critical')}</span>
    </div>
    ${lanes.map(
      (lane, n) => html`<div key=${n} class=${lane.ms === longest ? 'service longest' : 'service'}>
        <span><${Name} text=${lane.service || t(lane.bars[0]?.kind === 'unknown' ? 'timeKind.unknown' : 'trace.noService')} /></span>
        <div aria-hidden="true">
          ${lane.bars.map(
            (bar, i) => html`<i key=${i} data-kind=${bar.kind} data-phase=${bar.error === '' ? bar.phase : 'error'}
              title=${visible([labelOf(bar), exact(bar.to - bar.from), bar.resource, bar.error].filter(Boolean).join(' · '))}
              style=${{ left: percent(share(bar.from)), width: percent(share(bar.to) - share(bar.from)) }}></i>`
          )}
        </div>
        <span>${exact(lane.ms)}</span>
      </div>`
    )}
    <p class="legend">
      ${Array.from(kinds, ([label, { kind, phase }]) => html`<span key=${label}><i data-kind=${kind} data-phase=${phase}></i>${label}</span>`)}
    </p>
    <p class="quiet small-text">${t('trace.method')} ${outline && t('trace.outline')}</p>
  </section>`
}
