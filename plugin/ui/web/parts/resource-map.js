// The service graph: applications that begin transactions, applications that take part, and their resources.
import { exact, figure, filtered } from '../model/traces.js'
import { t } from '../texts/text.js'
import { Name } from './basic.js'
import { html } from './html.js'

/** @import { ResourceUse } from '../../../admin/traces/views.ts' */

/** Height of a row (px). */
const ROW = 58

/** @param {{ of: readonly ResourceUse[], query: URLSearchParams }} props */
export function ResourceMap({ of, query }) {
  const uses = of.toSorted((a, b) => a.application.localeCompare(b.application) || a.resource.localeCompare(b.resource))
  const callers = [...new Set(uses.flatMap((use) => use.callers))].sort()
  const height = Math.max(uses.length, callers.length) * ROW
  const place = (/** @type {number} */ i, /** @type {number} */ count) => ((i + 0.5) * height) / count
  const owners = Array.from(
    Map.groupBy(uses, (use) => use.application),
    ([name, own]) => ({
      name,
      own,
      y: place(uses.findIndex((use) => use.application === name) + (own.length - 1) / 2, uses.length)
    })
  )
  const most = Math.max(1, ...uses.map(({ calls }) => calls))
  /** @type {(from: number, to: number, width?: number, tone?: string) => unknown} */
  const curve = (from, to, width = 1.5, tone = '') =>
    html`<path class=${tone} d=${`M0 ${from}C50 ${from} 50 ${to} 100 ${to}`} stroke-width=${width} />`
  const curves = (/** @type {unknown} */ paths) =>
    html`<svg viewBox=${`0 0 100 ${height}`} height=${height} preserveAspectRatio="none" aria-hidden="true">${paths}</svg>`
  const box = (/** @type {string} */ application, /** @type {number} */ y) =>
    html`<a key=${application} class="box" style=${{ top: `${y}px` }} href=${filtered(query, { application })}><${Name} text=${application} /></a>`
  const count = (/** @type {number} */ n) => ({ count: n, number: figure(n, 0) })
  return html`<div class="map">
    <h3>${t('traces.begins')}</h3><h3>${t('traces.takesPart')}</h3><h3>${t('traces.resources')}</h3>
    <div>${callers.map((name, i) => box(name, place(i, callers.length)))}</div>
    ${curves(owners.map(({ own, y }) => callers.map((name, i) => own.some((use) => use.callers.includes(name)) && curve(place(i, callers.length), y))))}
    <div>${owners.map(({ name, y }) => box(name, y))}</div>
    ${curves(owners.map(({ own, y }) => own.map((use) => curve(y, place(uses.indexOf(use), uses.length), 1.5 + (4 * use.calls) / most, toneOf(use)))))}
    <div>
      ${uses.map(
        (
          use,
          i
        ) => html`<div key=${i} class=${`box resource ${toneOf(use)}`} style=${{ top: `${place(i, uses.length)}px` }}>
          <${Name} text=${use.resource} />
          <span class="figures">
            <span>${t('traces.calls', count(use.calls))}</span>
            ${use.work.p99 > 0 && html`<span>${t('timeKind.application')} <b>${exact(use.work.p99)}</b></span>`}
            ${use.calls > 0 && html`<span>${t('timeKind.rm')} <b>${exact(use.p99)}</b></span>`}
            ${use.failures > 0 && html`<span class="bad-text">${t('traces.failedCalls', count(use.failures))}</span>`}
            ${use.conflicts > 0 && html`<span class="conflicts">${t('traces.conflicts', count(use.conflicts))}</span>`}
          </span>
        </div>`
      )}
    </div>
  </div>`
}

/** @param {ResourceUse} use */
const toneOf = ({ failures, conflicts }) => (failures > 0 ? 'bad' : conflicts > 0 ? 'warn' : '')
