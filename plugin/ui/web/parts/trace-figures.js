// The counts on the page Traces: their curves and columns, and what they cover.
import { useMemo } from 'preact/hooks'
import { exact, figure } from '../model/traces.js'
import { count, time } from '../texts/format.js'
import { t, visible } from '../texts/text.js'
import { Notice } from './basic.js'
import { Chart } from './curves.js'
import { html } from './html.js'

/** @import { Dashboard } from '../../../admin/traces/views.ts' */

/** @param {Dashboard['total']} figures */
const plotted = ({ count, rate, rolledBack, p50, p99 }) =>
  count === 0
    ? { rate, rolledBack: 0, p50: null, p99: null }
    : { rate, rolledBack: (100 * rolledBack) / count, p50, p99 }

/** @param {{ of: Dashboard }} props */
export function CountCurves({ of }) {
  // Each step is a level line, so that a single minute shows too.
  const points = useMemo(
    () =>
      of.curve.flatMap((one) =>
        [Math.max(of.from, one.at), Math.min(of.to, one.at + of.step - 1)].map((at) => ({ at, ...plotted(one) }))
      ),
    [of]
  )
  const common = { points, figures: plotted(of.total), height: 110 }
  const durations = [
    { key: 'p50', label: 'p50', tone: '--blue' },
    { key: 'p99', label: 'p99', tone: '--amber' }
  ]
  return html`<div class="curves">
    <${Chart} ...${common} title=${t('curves.rates')} series=${[{ key: 'rate', label: '', tone: '--blue' }]} />
    <${Chart} ...${common} title=${t('traces.rollbackShare')} series=${[{ key: 'rolledBack', label: '', tone: '--amber' }]} />
    <${Chart} ...${common} title=${t('traces.durations')} series=${durations} />
  </div>`
}

/** Percentiles come from a histogram, so they are never exact. @param {number | null} ms */
const estimate = (ms) => (ms === null ? exact(ms) : `≈ ${exact(ms)}`)

/**
 * @param {Dashboard['counted']} counted
 * @returns {import('./table.js').Column<Dashboard['total']>[]}
 */
export function figureColumns({ isEstimate, gaps }) {
  const kind = 'number'
  const sign = isEstimate ? '≈ ' : gaps.length > 0 ? '≥ ' : ''
  return [
    { key: 'count', kind, label: t('column.transactions'), cell: (row) => `${sign}${count(row.count)}` },
    {
      key: 'rate',
      kind,
      label: t('traces.rate'),
      cell: ({ rate }) => (rate < 0.01 && sign === '' ? '< 0.01' : `${sign}${figure(rate)}`)
    },
    {
      key: 'rolledBack',
      kind,
      label: t('traceOutcome.rolled-back'),
      cell: (row) => `${sign}${count(row.rolledBack)} (${figure(plotted(row).rolledBack)} %)`
    },
    { key: 'p50', kind, label: 'p50', cell: ({ p50 }) => estimate(p50) },
    { key: 'p99', kind, label: 'p99', cell: ({ p99 }) => estimate(p99) }
  ]
}

/** @param {{ of: Dashboard }} props */
export function Coverage({ of: { counted, history, total } }) {
  const { since, inMemorySince, gateways, stuckRollbacks } = counted
  const sentences = [
    t('traces.period'),
    inMemorySince === null
      ? t('traces.counted', { time: time(since) })
      : t('traces.inMemory', { time: time(inMemorySince) }),
    gateways.length > 0 && t('traces.javaPart', { gateways: gateways.map(visible).join(', ') }),
    total.finished > 0 && t('traces.noOutcome', { number: count(total.finished) }),
    stuckRollbacks > 0 && t('traces.withStuck', { count: stuckRollbacks, number: count(stuckRollbacks) }),
    total.untimed > stuckRollbacks &&
      t('traces.untimed', { count: total.untimed - stuckRollbacks, number: count(total.untimed - stuckRollbacks) }),
    counted.isEstimate && t('traces.estimate'),
    history?.ordinary && t('traces.ordinarySince', { time: time(history.ordinary) }),
    history?.unusual && t('traces.unusualSince', { time: time(history.unusual) })
  ]
  return html`<p class="quiet small-text coverage">${sentences.filter(Boolean).join(' ')}</p>`
}

/** @param {{ of: Dashboard }} props */
export function Gaps({ of: { counted } }) {
  return counted.gaps.map(
    ({ from, to, kind }) =>
      html`<${Notice} tone="warn">${t(kind === 'left-out' ? 'traces.gap' : `omission.${kind}`, { from: time(from), to: time(to) })}<//>`
  )
}
