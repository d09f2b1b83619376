// The tables that the cluster has moved or spread, and why.
import { count } from '../texts/format.js'
import { t } from '../texts/text.js'
import { Name } from './basic.js'
import { html } from './html.js'
import { Table } from './table.js'

/** @import { TableStatus } from '../../../../tc-core/cluster/admin/table-view.ts' */

/** @param {{ tables: readonly TableStatus[] }} props */
export function MovedTables({ tables }) {
  if (tables.length === 0) return null
  return html`<section>
    <h2>${t('tables')} <span class="quiet">${count(tables.length)}</span></h2>
    <${Table}
      label=${t('tables')}
      columns=${columns()}
      rows=${tables}
      keyOf=${(/** @type {TableStatus} */ { resource, table }) => `${resource} ${table}`}
    />
  </section>`
}

/** @returns {import('./table.js').Column<TableStatus>[]} */
function columns() {
  return [
    { key: 'table', label: t('lock.table'), cell: ({ table }) => html`<${Name} text=${table} />` },
    { key: 'resource', label: t('column.resource'), cell: ({ resource }) => html`<${Name} text=${resource} mono />` },
    { key: 'homes', label: t('fragments'), cell: ({ homes }) => homesText(homes) },
    { key: 'rate', label: t('tables.rate'), kind: 'number', cell: ({ rate }) => count(rate) },
    { key: 'why', label: t('tables.why'), cell: ({ movedAtRate }) => t('tables.busy', { rate: count(movedAtRate) }) },
    { key: 'state', label: t('column.status'), kind: 'wide', cell: stateOf }
  ]
}

/** @param {readonly number[]} homes */
const homesText = (homes) => homes.join(', ') || t('tables.first')

/** @param {TableStatus} table */
function stateOf({ homes, to, waitsFor }) {
  if (to === null) return t(homes.length > 1 ? 'tables.spread' : 'tables.moved')
  const wait =
    waitsFor.length > 0 && html` <span class="quiet">${t('tables.waits', { homes: homesText(waitsFor) })}</span>`
  return html`${t('tables.moves', { homes: homesText(to) })}${wait}`
}
