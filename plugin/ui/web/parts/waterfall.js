// The spans of a trace on a linear axis. Only the rows in view are drawn, so thousands of spans stay quick.
import { useMemo, useRef, useState } from 'preact/hooks'
import { longestWait, notable, rowsOf, waitOf } from '../model/span-rows.js'
import { exact, figure, percent, ticksOf } from '../model/traces.js'
import { t, visible } from '../texts/text.js'
import { Name } from './basic.js'
import { html, valueTo } from './html.js'
import { useDrag } from './use-drag.js'

/**
 * @import { SpanRow, TraceView } from '../../../admin/traces/views.ts'
 * @typedef {readonly [number, number]} Period from and to, in ms after the start of the trace
 */

/** ROW is the height of a row (px). DRAWN rows are rendered, of which ABOVE lie above the view. */
const ROW = 26
const DRAWN = 90
const ABOVE = 15
const NARROWEST_MS = 0.02
/** The events that get a mark. All other events are too common, since most spans have some. */
const MARKED = /retry|leader|trouble|anew/

/** @param {{ of: TraceView & { ms: number } }} props */
export function Waterfall({ of: { spans, ms } }) {
  // No caller waits for the last log records, so their spans do not stretch the axis.
  const total =
    spans.reduce(
      (end, span) => (span.depth === 1 && span.kind !== 'store' ? Math.max(end, span.from + span.ms) : end),
      ms
    ) || 1
  const [zoomed, setZoomed] = useState(/** @type {Period | null} */ (null))
  const [search, setSearch] = useState('')
  const [folding, setFolding] = useState({ all: false, own: /** @type {Record<string, boolean>} */ ({}) })
  const [chosen, setChosen] = useState('')
  const [scrolled, setScrolled] = useState(0)
  const list = useRef(/** @type {HTMLElement | null} */ (null))
  const rows = useMemo(() => {
    const open = notable(spans, ms)
    const text = search.trim().toLowerCase()
    const fits = (/** @type {SpanRow} */ span) =>
      (!zoomed || (span.from <= zoomed[1] && span.from + span.ms >= zoomed[0])) &&
      [span.name, span.process, span.error, ...Object.values(span.attributes)].join(' ').toLowerCase().includes(text)
    return rowsOf(
      spans,
      (id) => folding.own[id] ?? (folding.all || text !== '' || open.has(id)),
      text !== '' || zoomed ? fits : null
    )
  }, [spans, search, folding, zoomed])
  const view = zoomed ?? /** @type {Period} */ ([0, total])
  const [from, to] = view
  const width = to - from
  const zoom = (/** @type {number} */ start, /** @type {number} */ end) => {
    const length = Math.max(NARROWEST_MS, end - start)
    const first = Math.max(0, Math.min(start, total - length))
    setZoomed(length >= total * 0.999 ? null : [first, first + length])
    list.current?.scrollTo(0, 0)
  }
  const zoomTo = (/** @type {SpanRow} */ span) => zoom(span.from - span.ms * 0.05, span.from + span.ms * 1.05)
  const showLongest = () => {
    const longest = longestWait(spans)
    if (!longest) return
    setSearch('')
    setFolding({ all: true, own: {} })
    setChosen(longest.id)
    zoom(longest.from, longest.to)
  }
  const inView = useDrag((a, b) => zoom(from + a * width, from + b * width))
  const inAll = useDrag((a, b) => zoom(a * total, b * total))
  const path = useMemo(
    () => html`<${Path} periods=${spans.flatMap((span) => span.critical)} view=${[0, total]} />`,
    [spans]
  )
  const first = Math.max(0, Math.min(scrolled - ABOVE, rows.length - DRAWN))
  const ticks = ticksOf(from, to, 7).map((at) => ({ at, share: (at - from) / width }))
  const detail = spans.find(({ id }) => id === chosen)
  return html`<section aria-label=${t('trace.spans')}>
    <div class="tools">
      <input type="search" aria-label=${t('trace.search')} placeholder=${t('trace.search')} value=${search} onInput=${valueTo(setSearch)} />
      <button type="button" onClick=${() => setFolding({ all: !folding.all, own: {} })}>${folding.all ? t('trace.fold') : t('trace.unfold')}</button>
      <button type="button" onClick=${showLongest}>${t('trace.longest')}</button>
      <span class="grow"></span>
      <span class="quiet small-text">${t('trace.hint')}</span>
      <button type="button" aria-label=${t('trace.zoomIn')} onClick=${() => zoom(from + width / 4, to - width / 4)}>+</button>
      <button type="button" aria-label=${t('trace.zoomOut')} disabled=${!zoomed} onClick=${() => zoom(from - width / 2, to + width / 2)}>−</button>
      <button type="button" disabled=${!zoomed} onClick=${() => setZoomed(null)}>${t('trace.whole')}</button>
    </div>
    <div class="waterfall">
      <div class="spans" ref=${list} onScroll=${(/** @type {any} */ event) => setScrolled(Math.floor(event.target.scrollTop / ROW))}>
        <div class="ruler" aria-hidden="true">
          <div class="span">
            <span>${t('trace.critical')}</span><span class="process"></span>
            <div class="time" onPointerDown=${inAll.start}>
              ${path} ${inAll.selection || (zoomed && html`<i class="selection" style=${placeOf(from, to, [0, total])}></i>`)}
            </div>
          </div>
          <div class="span">
            <span>Span</span><span class="process">${t('column.process')}</span>
            <div class="time" onPointerDown=${inView.start}>
              ${ticks.map(({ at, share }) => share < 0.92 && html`<span key=${at} class="at" style=${{ left: percent(share) }}>${width < 20_000 ? t('unit.ms', { n: figure(at, 3) }) : t('unit.s', { n: figure(at / 1000, 1) })}</span>`)}
            </div>
            <span class="took">${t('column.duration')}</span>
          </div>
        </div>
        <div class="span-list" style=${{ height: `${rows.length * ROW}px`, paddingTop: `${first * ROW}px` }}>
          <div class="span lines"><span></span><span class="process"></span>
            <div class="time">${ticks.map(({ at, share }) => html`<i key=${at} class="grid" style=${{ left: percent(share) }}></i>`)}${inView.selection}</div>
          </div>
          ${rows.slice(first, first + DRAWN).map(
            (
              row
            ) => html`<${Row} key=${row.span.id} row=${row} view=${view} isChosen=${row.span.id === chosen} onDrag=${inView.start}
              onChoose=${() => setChosen(row.span.id === chosen ? '' : row.span.id)}
              onFold=${() => setFolding({ ...folding, own: { ...folding.own, [row.span.id]: !row.isOpen } })} />`
          )}
        </div>
        ${rows.length === 0 && html`<p class="empty">${t('nothing')}</p>`}
      </div>
      ${detail && html`<${Detail} of=${detail} onZoom=${() => zoomTo(detail)} onClose=${() => setChosen('')} />`}
    </div>
  </section>`
}

/** @param {SpanRow} span */
const tookOf = ({ ms, attributes }) => (attributes['seata.duration.unknown'] ? null : ms)

/** @type {(from: number, to: number, view: Period) => object} */
function placeOf(from, to, [start, end]) {
  const share = (/** @type {number} */ at) => Math.min(1, Math.max(0, (at - start) / (end - start)))
  return { left: percent(share(from)), width: percent(share(to) - share(from)) }
}

/**
 * Draws the critical path with one shape for each colour, because there may be thousands of periods.
 * @param {{ periods: SpanRow['critical'], view: Period }} props
 */
function Path({ periods, view: [start, end] }) {
  const x = (/** @type {number} */ at) => Math.min(1000, Math.max(0, ((at - start) / (end - start)) * 1000)).toFixed(2)
  return html`<svg class="critical" viewBox="0 0 1000 1" preserveAspectRatio="none">
    ${Array.from(
      Map.groupBy(periods, ({ kind }) => kind),
      ([kind, own]) =>
        html`<path key=${kind} data-kind=${kind} d=${own.map(({ from, to }) => `M${x(from)} 0H${x(to)}V1H${x(from)}Z`).join('')}><title>${t(`timeKind.${kind}`)}</title></path>`
    )}
  </svg>`
}

/**
 * @param {{ row: import('../model/span-rows.js').Row, view: Period, isChosen: boolean, onChoose: () => void,
 *   onFold: () => void, onDrag: (event: PointerEvent) => void }} props
 */
function Row({ row: { span, isOpen, critical }, view, isChosen, onChoose, onFold, onDrag }) {
  const { name, subject, from, ms, missing, error } = span
  const attempt = Number(span.attributes['seata.attempt'] ?? 1)
  const marks = span.events.filter((event) => MARKED.test(event.name))
  return html`<div class=${`span${isChosen ? ' chosen' : ''}${missing ? ' missing' : ''}`} data-kind=${span.kind}>
    <div class="label" style=${{ paddingLeft: `${span.depth * 12 + (isOpen === null ? 24 : 0)}px` }}>
      ${isOpen !== null && html`<button type="button" class="fold" aria-expanded=${isOpen} aria-label=${t('trace.below', { name })} onClick=${onFold}></button>`}
      <button type="button" class="what" aria-pressed=${isChosen} onClick=${onChoose}>
        <span>${visible(name.replace(/^seata\.(TC\/|RM\/)?/, '')) || '?'}</span>
        ${subject !== '' && html`<${Name} text=${subject} />`}
        ${missing && html`<span class="badge">${t('trace.lost')}</span>`}
        ${attempt > 1 && html`<span class="badge warn">${t('trace.attempt', { n: attempt })}</span>`}
        ${marks.some((event) => event.name === 'seata.leader.changed') && html`<span class="badge warn">${t('trace.newLeader')}</span>`}
        ${error !== '' && html`<span class="badge bad" title=${visible(error)}>${visible(error.split(':')[0] ?? '')}</span>`}
      </button>
    </div>
    <span class="process"><${Name} text=${span.process} /></span>
    <div class="time" aria-hidden="true" onPointerDown=${onDrag} onClick=${onChoose}>
      <i class="extent" style=${placeOf(from, from + ms, view)}></i>
      ${!missing && critical.length > 0 && html`<${Path} periods=${critical} view=${view} />`}
      ${marks.map(({ name, at }, i) => at >= view[0] && at <= view[1] && html`<i key=${i} class="event" title=${name} style=${placeOf(at, at, view)}></i>`)}
    </div>
    <span class="took">${missing ? '–' : exact(tookOf(span))}</span>
  </div>`
}

/** @param {{ of: SpanRow, onZoom: () => void, onClose: () => void }} props */
function Detail({ of, onZoom, onClose }) {
  const pairs = (/** @type {object} */ values) =>
    html`<dl>${Object.entries(values).map(([key, value]) => html`<dt key=${key}>${key}</dt><dd><${Name} text=${String(value)} whole /></dd>`)}</dl>`
  return html`<div class="span-detail" role="group" aria-label=${t('column.detail')}>
    <h2><${Name} text=${of.name} whole /></h2>
    <div class="buttons">
      <button type="button" class="small" onClick=${onZoom}>${t('trace.zoomTo')}</button>
      <button type="button" class="small" onClick=${onClose}>${t('close')}</button>
    </div>
    ${of.missing && html`<p>${t('trace.missing')}</p>`}
    ${of.error !== '' && html`<p class="bad-text"><${Name} text=${of.error} whole /></p>`}
    ${pairs({ [t('column.process')]: of.process, [t('column.begun')]: `+${exact(of.from)}`, [t('column.duration')]: exact(tookOf(of)), [t('trace.critical')]: exact(waitOf(of)) })}
    ${pairs(of.attributes)}
    ${of.events.map(({ name, at, attributes }, i) => html`<h3 key=${i}>${name} <span class="quiet">+${exact(at)}</span></h3>${pairs(attributes)}`)}
  </div>`
}
