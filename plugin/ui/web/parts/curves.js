// Curves of the rates, latencies and refused requests of all gateways.

import { useEffect, useMemo, useRef } from 'preact/hooks'
import uPlot from 'uplot'
import { useData } from '../server/live.js'
import { isSystemDark, theme } from '../state/state.js'
import { time } from '../texts/format.js'
import { fromServer } from '../texts/server-text.js'
import { t, visible } from '../texts/text.js'
import { Notice } from './basic.js'
import { html } from './html.js'

/**
 * @typedef {Record<'at' | 'begun' | 'committed' | 'rolledBack' | 'failures' | 'noAnswer', number> &
 *   Record<'p50' | 'p99', number | null>} Point
 * @typedef {{ items: readonly (Omit<Point, 'at'> & { age: number })[], unavailable?: readonly string[] }} Rates
 * @typedef {{ key: string, label: string, tone: string }} Series
 */

const HEIGHT = 150

/**
 * The possible distances between two labels of the time axis, in seconds. uPlot's own go from one minute to five, and
 * so leave four minutes of data without any label.
 */
const TIME_STEPS = [
  ...[1, 2, 5, 10, 15, 30].flatMap((count) => [count, count * 60]),
  ...[1, 2, 3, 6, 12].map((hours) => hours * 3_600),
  ...[1, 2, 5, 10, 15, 30, 60, 180, 365].map((days) => days * 86_400)
].sort((a, b) => a - b)

/** The last bucket of the latency histogram. Gateways count all longer times as this one. */
const LAST_BUCKET_MS = 10_000

/** @param {{ range: number }} props how far back (ms) */
export function Curves({ range }) {
  const { data, at, error } = /** @type {import('../server/live.js').Live<Rates>} */ (
    useData(`api/v1/rates?all=true&range=${range}`)
  )
  const shown = useMemo(() => (data?.items ?? []).map(({ age, ...point }) => ({ ...point, at: at - age })), [data])
  const labelOf = (/** @type {'p50' | 'p99'} */ key) =>
    `${t(`curves.${key}`)}${(shown.at(-1)?.[key] ?? 0) >= LAST_BUCKET_MS ? ' ≥' : ''}`
  const silent = data?.unavailable ?? []
  return html`
    ${error !== null && error.code !== 0 && html`<p class="quiet">${t('error.server', { code: error.code, text: visible(fromServer(error.message)) })}</p>`}
    ${silent.length > 0 && html`<${Notice} tone="warn">${t('curves.incomplete', { gateways: silent.map(visible).join(', ') })}<//>`}
    <div class="curves">
      <${Chart}
        title=${t('curves.rates')}
        points=${shown}
        series=${[
          { key: 'begun', label: t('curves.begun'), tone: '--blue' },
          { key: 'committed', label: t('curves.committed'), tone: '--green' },
          { key: 'rolledBack', label: t('curves.rolledBack'), tone: '--amber' }
        ]}
      />
      <${Chart}
        title=${t('curves.latency')}
        points=${shown}
        series=${[
          { key: 'p50', label: labelOf('p50'), tone: '--blue' },
          { key: 'p99', label: labelOf('p99'), tone: '--amber' }
        ]}
      />
      <${Chart}
        title=${t('curves.failures')}
        points=${shown}
        series=${[
          { key: 'failures', label: t('curves.failed'), tone: '--red' },
          { key: 'noAnswer', label: t('curves.noAnswer'), tone: '--amber' }
        ]}
      />
    </div>`
}

/** @param {number | null | undefined} value */
const short = (value) =>
  value == null ? '–' : value >= 100 ? value.toFixed(0) : value >= 1 ? value.toFixed(1) : value.toFixed(2)

/**
 * @param {{ title: string, points: readonly ({ at: number } & Record<string, number | null>)[],
 *   series: readonly Series[], figures?: Record<string, number | null>, height?: number }} props
 * figures: for the legend, instead of the last point
 */
export function Chart({ title, points, series, figures, height = HEIGHT }) {
  const place = useRef(/** @type {HTMLElement | null} */ (null))
  const plot = useRef(/** @type {uPlot | null} */ (null))
  const data = /** @type {uPlot.AlignedData} */ ([
    points.map(({ at }) => at / 1_000),
    ...series.map(({ key }) => points.map((point) => point[key]))
  ])
  const latest = useRef(data)
  latest.current = data
  // Colours are read when a chart is created, so a new theme needs a new chart.
  useEffect(() => {
    const element = place.current
    if (!element) return undefined
    const styles = getComputedStyle(element)
    const colour = (/** @type {string} */ name) => colourOf(element, styles.getPropertyValue(name))
    const line = { stroke: colour('--quiet'), grid: { stroke: colour('--line'), width: 1 }, ticks: { show: false } }
    const chart = new uPlot(
      {
        width: element.clientWidth,
        height,
        legend: { show: false },
        cursor: { show: false },
        series: [
          {},
          ...series.map(({ tone }) => ({
            stroke: colour(tone),
            width: 1.5,
            points: { show: false, filter: loneSamples, size: 6, fill: colour(tone) }
          }))
        ],
        axes: [
          {
            ...line,
            grid: { show: false },
            size: 26,
            values: (_, times) => labelsOf(times),
            space: 70,
            incrs: TIME_STEPS
          },
          {
            ...line,
            size: 44,
            space: 32,
            values: (_, values) => values.map((value) => (value === 0 ? '0' : String(value)))
          }
        ],
        scales: { y: { range: (_, __, max) => [0, max > 0 ? max * 1.1 : 1] } }
      },
      latest.current,
      element
    )
    plot.current = chart
    const observer = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height }))
    observer.observe(element)
    return () => {
      observer.disconnect()
      chart.destroy()
    }
  }, [theme.value, isSystemDark.value])
  useEffect(() => plot.current?.setData(data), [points])
  const last = figures ?? points.at(-1)
  return html`<figure class="chart">
    <figcaption>
      <strong>${title}</strong>
      ${series.map(
        ({ key, label, tone }) => html`<span key=${key} class="key">
          <i aria-hidden="true" style=${{ background: `var(${tone})` }}></i>${label} <b>${short(last?.[key])}</b>
        </span>`
      )}
    </figcaption>
    <div ref=${place} class="plot" style=${{ height: `${height}px`, minHeight: 0 }} aria-hidden="true">${points.length < 2 && html`<span class="quiet wait">${t('curves.wait')}</span>`}</div>
  </figure>`
}

/**
 * Finds the samples without a neighbor. A line needs two samples in a row, so these are drawn as points.
 * @param {uPlot} chart
 * @param {number} series
 */
function loneSamples({ data }, series) {
  const values = Array.from(data[series] ?? [])
  return values.flatMap((value, i) => (value != null && values[i - 1] == null && values[i + 1] == null ? i : []))
}

/** Labels the ticks, with seconds only if they are less than a minute apart. @param {number[]} times Unix seconds */
function labelsOf(times) {
  const dates = times.map((seconds) => new Date(seconds * 1_000))
  if (dates.length > 1 && dates.every((date) => date.toTimeString().startsWith('00:00:00')))
    return dates.map((date) => time(date.getTime(), { today: 0 }).slice(5, 10))
  const length = times.every((seconds) => seconds % 60 === 0) ? 5 : 8
  return dates.map((date) => date.toTimeString().slice(0, length))
}

/**
 * The canvas does not know light-dark(), so the browser resolves it for an element.
 * @param {HTMLElement} element
 * @param {string} value
 */
function colourOf(element, value) {
  const probe = document.createElement('i')
  probe.style.color = value
  element.append(probe)
  const colour = getComputedStyle(probe).color
  probe.remove()
  return colour
}
