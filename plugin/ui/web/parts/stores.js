// The stores of a cluster: which members are lost or behind, and how much space is left.
import { bytes, count } from '../texts/format.js'
import { fromServer } from '../texts/server-text.js'
import { named, t } from '../texts/text.js'
import { Name } from './basic.js'
import { html } from './html.js'
import { Table } from './table.js'

/**
 * @import { StoreHealth } from '../../../../tc-core/cluster/stores/store-health.ts'
 * @typedef {StoreHealth['members'][number]} Member
 */

/** @param {{ stores: readonly StoreHealth[] }} props */
export function Stores({ stores }) {
  return stores.map((one) => {
    const title = stores.length === 1 ? t('store') : t('store.number', { store: one.store })
    return html`<section key=${one.store}>
      <h2>${title} ${stateOf(one)}</h2>
      <dl class="facts">
        <div><dt>${t('column.address')}</dt><dd><${Name} text=${one.url} mono whole /></dd></div>
        ${stores.length > 1 && html`<div><dt>${t('fragments')}</dt><dd>${one.fragments.join(', ') || '–'}</dd></div>`}
        ${one.spare !== null && html`<div><dt>${t('store.spare')}</dt><dd>${count(one.spare)}</dd></div>`}
      </dl>
      ${
        one.members.length > 0 &&
        html`<${Table}
          label=${title}
          columns=${memberColumns()}
          rows=${[...one.members].sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))}
          keyOf=${(/** @type {Member} */ { name, address }) => `${name} ${address}`}
          toneOf=${(/** @type {Member} */ { trouble }) => (trouble === null ? '' : 'bad')}
        />`
      }
    </section>`
  })
}

/** @param {StoreHealth} store */
function stateOf({ trouble, members, spare, lostBy, slowFor, latencyMs = 0 }) {
  if (slowFor) return html`<span class="badge warn">${t('store.slow', { ms: latencyMs })}</span>`
  if (lostBy) return html`<span class="badge warn">${t('store.lostBy', { nodes: lostBy.join(', ') })}</span>`
  if (trouble !== null) return html`<span class="badge bad">${t('store.down')}</span>`
  const isShort = spare !== null && members.some((member) => member.trouble !== null)
  return html`<span class=${`badge ${isShort ? 'held' : 'good'}`}>${t(isShort ? 'store.short' : 'store.works')}</span>`
}

/** @returns {import('./table.js').Column<Member>[]} */
function memberColumns() {
  return [
    { key: 'name', label: t('column.member'), cell: ({ name }) => html`<${Name} text=${name} />` },
    {
      key: 'role',
      label: t('column.status'),
      kind: 'tight',
      cell: ({ role, trouble }) =>
        html`<span class=${`badge ${trouble === null ? 'good' : 'bad'}`}>${named('member', role)}</span>`
    },
    { key: 'address', label: t('column.address'), cell: ({ address }) => html`<${Name} text=${address} mono />` },
    { key: 'lag', label: t('column.lag'), kind: 'number', cell: ({ lag }) => (lag === null ? '–' : count(lag)) },
    { key: 'space', label: t('column.space'), kind: 'number', cell: spaceOf },
    {
      key: 'trouble',
      label: t('column.trouble'),
      kind: 'wide',
      cell: ({ trouble }) =>
        trouble === null ? html`<span class="quiet">–</span>` : html`<${Name} text=${fromServer(trouble)} whole />`
    }
  ]
}

/** @param {Member} member */
function spaceOf({ usedBytes, quotaBytes }) {
  if (usedBytes === null) return '–'
  return quotaBytes === null ? bytes(usedBytes) : `${bytes(usedBytes)} / ${bytes(quotaBytes)}`
}
