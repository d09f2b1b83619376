// How close each process is to its limits.
import { processesOf } from '../model/processes.js'
import { useData } from '../server/live.js'
import { named, t, visible } from '../texts/text.js'
import { Name } from './basic.js'
import { html } from './html.js'
import { Table } from './table.js'

/** @import { ProcessStatus, Status } from '../../../admin/api/status-view.ts' */

const RESOURCES = /** @type {const} */ (['cpu', 'memory', 'transactions'])
const TONES = { room: 'good', tight: 'warn', full: 'bad' }

/** @param {Status['tightest']} tightest */
export function capacityText({ level, process, resource, percent }) {
  return `${named('capacity', level)} ${t('capacity.closest', { process: visible(process), resource: named('capacity', resource), percent })}`
}

export function Capacity() {
  const { data } = /** @type {import('../server/live.js').Live<Status>} */ (useData('api/v1/status'))
  if (data === null) return null
  const { tightest, items, unavailable } = data
  /** @type {import('./table.js').Column<ProcessStatus>[]} */
  const columns = [
    { key: 'name', label: t('column.name'), cell: ({ name }) => html`<${Name} text=${name} />` },
    { key: 'role', label: t('column.process'), cell: ({ role }) => named('process', role) },
    ...RESOURCES.map((key) => ({
      key,
      label: named('capacity', key),
      cell: (/** @type {ProcessStatus} */ { [key]: percent }) =>
        percent === null
          ? html`<span class="quiet">–</span>`
          : html`<meter aria-hidden="true" min="0" max="100" low="70" high="90" optimum="0" value=${percent}></meter> ${percent} %`
    }))
  ]
  return html`<section>
    <h2>${t('capacity')}</h2>
    <div class="spaced">
      <p class=${`notice ${TONES[tightest.level]}`}>${capacityText(tightest)}</p>
      ${unavailable.length > 0 && html`<p class="quiet">${t('capacity.incomplete', { processes: unavailable.map(visible).join(', ') })}</p>`}
      <${Table} label=${t('capacity')} columns=${columns} rows=${processesOf(items)} keyOf=${(/** @type {ProcessStatus} */ { role, name }) => `${role} ${name}`} />
    </div>
  </section>`
}
