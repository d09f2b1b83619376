// The first page: what is wrong right now, then how much is going on.

import { clusterProblems, grouped, isOverdue } from '../model/problems.js'
import { useTroubled } from '../model/troubled.js'
import { Age, Incomplete, Name, Status, Trouble, toneOf, Xid } from '../parts/basic.js'
import { Curves } from '../parts/curves.js'
import { html } from '../parts/html.js'
import { Table } from '../parts/table.js'
import { useData } from '../server/live.js'
import { link } from '../state/route.js'
import { now } from '../state/state.js'
import { count, duration } from '../texts/format.js'
import { fromServer } from '../texts/server-text.js'
import { named, t, visible } from '../texts/text.js'

/**
 * @import { FragmentOverview, Stage, TransactionSummary } from '../../../../tc-core/link/operator.ts'
 * @import { ClusterAnswer } from '../../../admin/api/cluster-view.ts'
 * @import { Group } from '../model/problems.js'
 */

const STAGES = /** @type {Stage[]} */ (['failed', 'rolling-back', 'committing', 'paused', 'open'])

export function OverviewPage() {
  const live =
    /** @type {import('../server/live.js').Live<FragmentOverview & { unavailable: number[], reasons?: string[] }>} */ (
      useData('api/v1/overview', { event: 'overview' })
    )
  const cluster = /** @type {import('../server/live.js').Live<ClusterAnswer>} */ (useData('api/v1/cluster'))
  const { data } = live
  const problems = clusterProblems(cluster.data)
  const missing = useTroubled(data).filter(({ isMissing }) => isMissing)
  const overdue = isOverdue(data, now.value)
  const isFine =
    data !== null &&
    cluster.data !== null &&
    live.error === null &&
    cluster.error === null &&
    data.unavailable.length + (data.reasons?.length ?? 0) === 0 &&
    problems.length + data.failed.length + data.retrying.length === 0 &&
    !overdue
  return html`
    <h1 class="hidden">${t('page.overview')}</h1>
    <${Trouble} of=${live.error === null ? cluster : live} />
    ${isFine && html`<p class="fine"><span aria-hidden="true">✓</span> ${t('overview.fine')}</p>`}
    ${
      problems.length + missing.length > 0 &&
      html`<section>
        <h2>${t('overview.problems')}</h2>
        <ul class="problems">
          ${problems.map(({ tone, text }) => html`<li key=${text} class=${tone}><a href=${link('cluster')}>${text}</a></li>`)}
          ${missing.map(
            ({ resource }) => html`<li key=${resource} class="bad">
              <a href=${link('transactions', { resource })}>${t('problem.rm', { resource: visible(resource) })}</a>
            </li>`
          )}
        </ul>
      </section>`
    }
    <${Incomplete} of=${data} />
    ${overdue !== null && html`<p class="notice bad">${t('overview.overdue')} <${Xid} xid=${overdue.xid} /></p>`}
    <${Groups} title=${t('overview.failed')} stage="failed" of=${data?.failed ?? []} total=${data?.stages.failed ?? 0} />
    <${Groups} title=${t('overview.retrying')} of=${data?.retrying ?? []} />
    <section>
      <h2>${t('overview.now')}</h2>
      <ul class="numbers">
        ${STAGES.map((stage) => {
          const value = data?.stages[stage] ?? 0
          const tone = value > 0 && stage === 'failed' ? 'bad-text' : ''
          return html`<li key=${stage}>
            <a href=${link('transactions', { stage })}><strong class=${tone}>${data ? count(value) : '–'}</strong> ${named('stage', stage)}</a>
          </li>`
        })}
        <li><a href=${link('locks')}><strong>${data ? count(data.locks) : '–'}</strong> ${t('overview.locks')}</a></li>
        ${
          data?.oldest &&
          html`<li>
            <a href=${link(`transactions/${encodeURIComponent(data.oldest.xid)}`)}>
              <strong>${duration(now.value - data.oldest.begun)}</strong> ${t('overview.oldest')}
            </a>
          </li>`
        }
      </ul>
    </section>
    <${Curves} />
  `
}

/** @param {{ title: string, of: readonly TransactionSummary[], total?: number, stage?: Stage }} props */
function Groups({ title, of, total = of.length, stage }) {
  if (of.length === 0) return null
  const queryOf = (/** @type {TransactionSummary} */ { name, application, stage, status }) => ({
    stage,
    status,
    application,
    name
  })
  /** @type {import('../parts/table.js').Column<Group>[]} */
  const columns = [
    { key: 'status', label: t('column.status'), kind: 'tight', cell: ({ first }) => html`<${Status} of=${first} />` },
    {
      key: 'which',
      label: t('column.transactions'),
      kind: 'id',
      cell: ({ count: many, first }) =>
        many === 1
          ? html`<${Xid} xid=${first.xid} />`
          : html`<a href=${link('transactions', queryOf(first))}>${t('transactions.count', { count: many, number: count(many) })}</a>`
    },
    { key: 'name', label: t('column.name'), cell: ({ first }) => html`<${Name} text=${first.name} />` },
    {
      key: 'application',
      label: t('column.application'),
      cell: ({ first }) => html`<${Name} text=${first.application} />`
    },
    {
      key: 'since',
      label: t('column.oldest'),
      kind: 'number',
      cell: ({ first }) => html`<${Age} at=${first.begun} />`
    },
    { key: 'attempts', label: t('column.attempts'), kind: 'number', cell: ({ first }) => first.attempts || '' },
    {
      key: 'note',
      label: t('column.trouble'),
      kind: 'wide',
      cell: ({ first }) => html`<div class="brief"><${Name} text=${fromServer(first.trouble)} whole /></div>`
    }
  ]
  return html`<section>
    <h2>
      ${title} <span class="quiet">${count(Math.max(total, of.length))}</span>
      ${stage && html` <a class="more-link" href=${link('transactions', { stage })}>${t('overview.all')}</a>`}
    </h2>
    <${Table}
      label=${title}
      columns=${columns}
      rows=${grouped(of)}
      keyOf=${(/** @type {Group} */ { key }) => key}
      toneOf=${(/** @type {Group} */ { first }) => toneOf(first)}
    />
  </section>`
}
