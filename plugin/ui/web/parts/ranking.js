// The rows and the transactions that block others most.
import { link } from '../state/route.js'
import { atLeast, count } from '../texts/format.js'
import { fromServer } from '../texts/server-text.js'
import { rich, t, visible } from '../texts/text.js'
import { Age, Name, Status, Xid } from './basic.js'
import { html } from './html.js'
import { Table } from './table.js'

/**
 * @import { Ranking as Answer } from '../../../../gateway/operations/operations.ts'
 * @import { RowName } from '../../../../tc-core/operator/operator.ts'
 * @typedef {Answer['rows'][number]} HotRow
 * @typedef {NonNullable<Answer['limits']>[number]} Limit
 * @typedef {Answer['holders'][number]} Holder
 */

const MAX_SHOWN = 5

/**
 * @param {{ of: import('../server/live.js').Live<Answer>, span: string }} props span: the time that it covers, in words
 */
export function Ranking({ of: { data, error }, span }) {
  const missing = error?.code ? [fromServer(error.message)] : (data?.reasons ?? [])
  return html`<section>
    <h2>${t('ranking')} <span class="quiet">${data && t('ranking.total', { count: data.refusals, number: count(data.refusals), span })}</span></h2>
    ${missing.length > 0 && html`<p class="quiet">${t('ranking.incomplete')} ${visible(missing.join('; '))}</p>`}
    ${
      data?.limits &&
      html`<${Table} label=${t('limits')} columns=${limitColumns()} rows=${data.limits}
        keyOf=${(/** @type {Limit} */ limit) => String(data.limits?.indexOf(limit))} />`
    }
    ${
      data !== null &&
      data.refusals > 0 &&
      html`<div class="spaced">
        <${Table} label=${t('ranking.rows')} columns=${rowColumns(lacksSome(data.rows, data))} rows=${data.rows.slice(0, MAX_SHOWN)}
          keyOf=${(/** @type {HotRow} */ { resource, table, key }) => JSON.stringify([resource, table, key])} />
        <${Table} label=${t('ranking.holders')} columns=${holderColumns(lacksSome(data.holders, data))} rows=${data.holders.slice(0, MAX_SHOWN)}
          keyOf=${(/** @type {Holder} */ { xid }) => xid} />
        <${Advice} ranking=${data} />
      </div>`
    }
  </section>`
}

/**
 * Leaders forget the rarer rows and holders of each minute, so counts are certain only if they add up to the total.
 * @param {readonly { refusals: number }[]} ranked
 * @param {Answer} answer
 */
function lacksSome(ranked, answer) {
  return ranked.reduce((sum, { refusals }) => sum + refusals, 0) < answer.refusals
}

/**
 * The first name of several blocking transactions, which is empty if it is unknown. A limit only makes transactions of
 * one name take turns, so it is no help against a single one that keeps its rows.
 * @param {readonly Holder[]} holders
 */
export function nameToLimit(holders) {
  const names = holders.map(({ transaction }) => transaction?.name.split('(', 1)[0] ?? '')
  const repeated = names.filter((name, at) => names.includes(name, at + 1))
  return repeated.find((name) => name !== '') ?? repeated[0]
}

/** @param {{ ranking: Answer }} props */
function Advice({ ranking: { holders, limits = [] } }) {
  const found = nameToLimit(holders)
  if (found === undefined || limits.some((limit) => limit.isFixed && limit.name === found)) return null
  // People paste the command into a shell, and a client has chosen the name.
  const name = /^[\p{L}\w][\p{L}\w ./:-]*$/u.test(found) ? found : 'NAME'
  const command = html`<code>fastify-seata cluster set "loadControl.${name}=1"</code>`
  return html`<p class="quiet">${rich('ranking.hint', { command, flag: html`<code>--load-control "${name}=1"</code>` })}</p>`
}

/** @param {RowName} row */
function RowLink({ resource, table, key }) {
  const name = visible(`${table}:${key}`)
  return html`<a class="name mono" href=${link('locks', { resource, table, key, exact: 'true' })} title=${name}>${name}</a>`
}

/**
 * @param {boolean} isCut
 * @returns {import('./table.js').Column<{ refusals: number, last: number }>[]}
 */
function refusalColumns(isCut) {
  return [
    { key: 'refusals', label: t('column.refusals'), kind: 'number', cell: ({ refusals }) => atLeast(refusals, isCut) },
    {
      key: 'last',
      label: t('column.last'),
      kind: 'number',
      cell: ({ last }) => rich('ago', { time: html`<${Age} at=${last} />` })
    }
  ]
}

/** @returns {import('./table.js').Column<Limit>[]} */
function limitColumns() {
  return [
    { key: 'name', label: t('limits'), cell: ({ name }) => html`<${Name} text=${name} />` },
    {
      key: 'application',
      label: t('column.application'),
      cell: ({ application }) => html`<${Name} text=${application} />`
    },
    { key: 'row', label: t('ranking.row'), cell: ({ row, isFixed }) => (isFixed ? '–' : RowLink(row)) },
    { key: 'limit', label: t('limits.limit'), kind: 'number', cell: ({ limit }) => count(limit) },
    { key: 'waiting', label: t('limits.waiting'), kind: 'number', cell: ({ waiting }) => count(waiting) },
    {
      key: 'before',
      label: t('limits.before'),
      cell: ({ before, isFixed }) => (isFixed ? '–' : t('limits.results', before))
    },
    { key: 'after', label: t('limits.after'), cell: ({ after }) => t('limits.results', after) }
  ]
}

/**
 * @param {boolean} isCut
 * @returns {import('./table.js').Column<HotRow>[]}
 */
function rowColumns(isCut) {
  return [
    { key: 'row', label: t('ranking.row'), cell: RowLink },
    {
      key: 'resource',
      label: t('column.resource'),
      kind: 'wide',
      cell: ({ resource }) => html`<${Name} text=${resource} />`
    },
    { key: 'holder', label: t('column.lastHolder'), kind: 'id', cell: ({ holder }) => html`<${Xid} xid=${holder} />` },
    ...refusalColumns(isCut)
  ]
}

/**
 * @param {boolean} isCut
 * @returns {import('./table.js').Column<Holder>[]}
 */
function holderColumns(isCut) {
  return [
    { key: 'xid', label: t('ranking.holder'), kind: 'id', cell: ({ xid }) => html`<${Xid} xid=${xid} />` },
    {
      key: 'name',
      label: t('column.name'),
      cell: ({ transaction }) => html`<${Name} text=${transaction?.name ?? ''} />`
    },
    {
      key: 'application',
      label: t('column.application'),
      cell: ({ transaction }) => html`<${Name} text=${transaction?.application ?? ''} />`
    },
    {
      key: 'status',
      label: t('column.status'),
      kind: 'tight',
      cell: ({ transaction }) => (transaction ? html`<${Status} of=${transaction} />` : '–')
    },
    { key: 'row', label: t('column.row'), kind: 'wide', cell: ({ row }) => RowLink(row) },
    ...refusalColumns(isCut)
  ]
}
