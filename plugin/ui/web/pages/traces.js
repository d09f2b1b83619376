// Where the time of recent transactions went: all of them at a glance, and the way to each trace.
import { causeText, exact, figure, filtered, waterfallLink } from '../model/traces.js'
import { Name, Notice, Time, Trouble } from '../parts/basic.js'
import { html } from '../parts/html.js'
import { ResourceMap } from '../parts/resource-map.js'
import { Scatter } from '../parts/scatter.js'
import { Table } from '../parts/table.js'
import { TimeShares } from '../parts/time-shares.js'
import { useData } from '../server/live.js'
import { go, link, route } from '../state/route.js'
import { count, duration, time } from '../texts/format.js'
import { t, visible } from '../texts/text.js'

/** @import { Dashboard, TraceSummary } from '../../../admin/traces/views.ts' */

const RANGES = [60_000, 300_000, 900_000, 3_600_000, 86_400_000]
const USUAL_RANGE = 900_000
const OUTCOMES = /** @type {const} */ (['committed', 'failed', 'stuck', 'finished', 'open'])

/** Nothing moves away under the pointer. */
const isPointing = () => document.querySelector('.scatter:hover, .traces:hover') !== null

export function TracesPage() {
  const { query } = route.value
  const live = /** @type {import('../server/live.js').Live<Dashboard>} */ (
    useData(`api/v1/traces?${query}`, { every: 10_000, hold: isPointing })
  )
  const { data, busy } = live
  const range = query.has('from') ? 0 : Number(query.get('range') ?? USUAL_RANGE)
  return html`
    <div class="title">
      <h1>${t('page.traces')}</h1>
      <div class="tabs" role="group" aria-label=${t('curves.range')}>
        ${RANGES.map((one) => html`<a key=${one} href=${filtered(query, { range: one, from: '', to: '' })} aria-current=${one === range ? 'true' : undefined}>${duration(one)}</a>`)}
      </div>
      ${range === 0 && data && html`<span class="badge open">${time(data.from)} – ${time(data.to)}</span>`}
    </div>
    <${Search} key=${String(query)} query=${query} />
    <${Trouble} of=${live} />
    ${data && !data.recording && html`<${Notice} tone="warn">${t('traces.off')}<//>`}
    ${data && data.unavailable.length > 0 && html`<${Notice} tone="warn">${t('traces.incomplete', { processes: data.unavailable.map(visible).join(', ') })}<//>`}
    ${!data && busy && html`<p class="empty" aria-busy="true">${t('loading')}</p>`}
    ${data?.traces === 0 && data.recording && html`<p class="empty">${query.size > 0 ? t('traces.noMatch') : t('traces.none')}</p>`}
    ${data && data.traces > 0 && html`<${Panels} of=${data} query=${query} />`}
  `
}

/** @param {{ query: URLSearchParams }} props */
function Search({ query }) {
  const apply = (/** @type {any} */ event) => {
    event.preventDefault()
    const form = [...new FormData(event.target.closest('form'))]
    const { xid, ...filters } = Object.fromEntries(form.map(([key, value]) => [key, String(value).trim()]))
    go(xid ? waterfallLink(xid) : filtered(query, filters))
  }
  /** @type {(name: string, label: string, more?: object) => unknown} */
  const field = (name, label, more = { type: 'search' }) =>
    html`<label class="field">${label} <input name=${name} defaultValue=${query.get(name) ?? ''} spellcheck=${false} autocomplete="off" ...${more} /></label>`
  const number = { type: 'number', min: 0, step: 'any' }
  return html`<form class="filter" role="search" aria-label=${t('filter')} onSubmit=${apply}>
    ${field('application', t('filter.application'))}
    ${field('name', t('filter.name'))}
    <label class="field">
      ${t('traces.outcome')}
      <select name="outcome" value=${query.get('outcome') ?? ''} onChange=${apply}>
        <option value="">${t('filter.all')}</option>
        ${OUTCOMES.map((one) => html`<option key=${one} value=${one}>${t(`traceOutcome.${one}`)}</option>`)}
      </select>
    </label>
    ${field('minMs', t('traces.minMs'), number)}
    ${field('maxMs', t('traces.maxMs'), number)}
    ${field('xid', t('filter.xid'))}
    <div class="buttons">
      <button type="submit" class="main">${t('filter.apply')}</button>
      <a class="button" href=${link('traces')}>${t('filter.clear')}</a>
    </div>
  </form>`
}

/** @param {{ title: string, note?: unknown, children?: unknown }} props */
function Panel({ title, note, children }) {
  return html`<section class="panel" aria-label=${title}>
    <div class="title"><h2>${title}</h2><span class="quiet small-text">${note}</span></div>
    ${children}
  </section>`
}

/** @param {{ of: Dashboard, query: URLSearchParams }} props */
function Panels({ of, query }) {
  const basis = (/** @type {number} */ n) =>
    of.sampled || n < of.sample ? t('traces.estimated', { count: n, number: count(n) }) : ''
  const columns = figureColumns(of.sampled ? '≈ ' : '')
  const name = {
    key: 'name',
    label: t('column.name'),
    kind: 'wide',
    cell: (/** @type {{ name: string }} */ { name }) =>
      html`<a href=${filtered(query, { name })}><${Name} text=${name} /></a>`
  }
  return html`
    <div class="panels uneven">
      <${Panel} title=${t('traces.plot')} note=${basis(of.sample)}>
        ${of.sample > 0 && html`<dl class="facts totals">${columns.map(({ key, label, cell }) => html`<div key=${key}><dt>${label}</dt><dd>${cell(of.total)}</dd></div>`)}</dl>`}
        <${Scatter} of=${of} onPeriod=${(/** @type {number} */ from, /** @type {number} */ to) => go(filtered(query, { from, to, range: '' }))} />
        <p class="legend">
          ${OUTCOMES.map((one) => html`<span key=${one}><i class=${`dot ${one}`}></i>${t(`traceOutcome.${one}`)}</span>`)}
          <span class="grow"></span>
          ${of.points.length < of.traces && html`<span>${t('traces.some', { shown: count(of.points.length), all: count(of.traces) })}</span>`}
          ${t('traces.plotHint')}
        </p>
      <//>
      <${Panel} title=${t('traces.shares')} note=${`${t('traces.average')} ${basis(of.examined)}`}><${TimeShares} of=${of.shares} /><//>
    </div>
    <div class="panels">
      <${Panel} title=${t('traces.slowest')}><${List} of=${of.slowest} /><//>
      <${Panel} title=${t('traces.failed')}><${List} of=${of.failed} /><//>
    </div>
    <section class="by-name">
      <div class="title"><h2>${t('traces.names')}</h2><span class="quiet small-text">${basis(of.sample)}</span></div>
      <${Table} label=${t('traces.names')} columns=${[name, ...columns]} rows=${of.names} keyOf=${(/** @type {{ name: string }} */ row) => row.name} />
    </section>
    ${
      of.map.length > 0 &&
      html`<${Panel} title=${t('traces.map')} note=${basis(of.examined)}>
        <${ResourceMap} of=${of.map} query=${query} about=${basis(of.examined) && '≈ '} />
      <//>`
    }
  `
}

/**
 * @param {string} about the sign before estimates
 * @returns {import('../parts/table.js').Column<Dashboard['total']>[]}
 */
function figureColumns(about) {
  const kind = 'number'
  return [
    { key: 'count', kind, label: t('column.transactions'), cell: (row) => about + figure(row.count, 0) },
    { key: 'rate', kind, label: t('traces.rate'), cell: ({ rate }) => (rate < 0.01 ? '< 0.01' : about + figure(rate)) },
    {
      key: 'failures',
      kind,
      label: t('traces.failures'),
      cell: (row) =>
        html`<span class=${row.failures > 0 ? 'bad-text' : ''}>${figure((row.failures / row.count) * 100)} %</span>`
    },
    { key: 'p50', kind, label: 'p50', cell: ({ p50 }) => (p50 > 0 ? exact(p50) : '–') },
    { key: 'p99', kind, label: 'p99', cell: ({ p99 }) => (p99 > 0 ? exact(p99) : '–') }
  ]
}

/** @param {{ of: readonly TraceSummary[] }} props */
function List({ of }) {
  if (of.length === 0) return html`<p class="empty">${t('traces.noFailures')}</p>`
  return html`<ol class="traces">
    ${of.map(
      ({ xid, name, outcome, start, ms, cause }) => html`<li key=${xid}>
        <a href=${waterfallLink(xid)}>
          <i class=${`dot ${outcome}`} role="img" aria-label=${t(`traceOutcome.${outcome}`)}></i>
          <${Name} text=${name} />
          <b>${exact(ms)}</b>
          <span class="why"><${Name} text=${cause ? causeText(cause) : xid} /></span>
          <${Time} at=${start} />
        </a>
      </li>`
    )}
  </ol>`
}
