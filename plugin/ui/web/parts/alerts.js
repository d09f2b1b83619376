// The open alerts of the cluster.
import { link } from '../state/route.js'
import { listFromServer } from '../texts/server-text.js'
import { named, t, visible } from '../texts/text.js'
import { Age } from './basic.js'
import { html } from './html.js'
import { Table } from './table.js'

/** @import { OpenAlert } from '../../../alerts/open-alerts.ts' */

const MAX_SUBJECTS = 3

/** @param {{ of: readonly OpenAlert[] }} props */
export function Alerts({ of }) {
  if (of.length === 0) return null
  /** @type {import('./table.js').Column<OpenAlert>[]} */
  const columns = [
    {
      key: 'kind',
      label: t('column.alert'),
      kind: 'tight',
      cell: ({ kind, title, page }) => html`<a href=${link(page)}>${named('alert', kind, visible(title))}</a>`
    },
    { key: 'since', label: t('column.since'), kind: 'number', cell: ({ since }) => html`<${Age} at=${since} />` },
    { key: 'subjects', label: t('column.detail'), kind: 'wide', cell: Details }
  ]
  return html`<section>
    <h2>${t('alerts')} <span class="quiet">${of.length}</span></h2>
    <${Table} label=${t('alerts')} columns=${columns} rows=${of} keyOf=${(/** @type {OpenAlert} */ { kind }) => kind} toneOf=${() => 'bad'} />
  </section>`
}

/** @param {OpenAlert} alert */
function Details({ kind, subjects, count, text }) {
  const more = count > MAX_SUBJECTS ? ` ${t('act.moreRows', { count: count - MAX_SUBJECTS })}` : ''
  const advice = named('advice', kind, visible(text.split('\n')[0] ?? ''))
  return html`<bdi class="whole">${visible(listFromServer(subjects.slice(0, MAX_SUBJECTS)))}${more}</bdi>
    <div class="quiet small-text">${advice}</div>`
}
