// The columns of lists of transactions, for the page and for exports.

import { END_MARKS, markOf } from '../model/marks.js'
import { causeText } from '../model/sentences.js'
import { saved, serverTime } from '../state/state.js'
import { duration, fullTime, lasted } from '../texts/format.js'
import { fromServer } from '../texts/server-text.js'
import { t } from '../texts/text.js'
import { Duration, Marks, Name, Status, Time, Xid } from './basic.js'
import { html } from './html.js'
import { Labels, labelTexts } from './labels.js'

/**
 * @import { TransactionSummary } from '../../../../tc-core/operator/operator.ts'
 * @typedef {import('./table.js').Column<TransactionSummary> &
 *   { raw: (row: TransactionSummary) => unknown }} TransactionColumn
 */

/**
 * @param {number} [until] when the rows were read
 * @returns {readonly TransactionColumn[]}
 */
export function transactionColumns(until) {
  return [
    {
      key: 'status',
      label: t('column.status'),
      kind: 'tight',
      cell: (row) => html`<${Status} of=${row} />`,
      raw: ({ status }) => status
    },
    {
      key: 'xid',
      label: t('column.xid'),
      kind: 'id',
      cell: ({ xid }) => html`<${Xid} xid=${xid} />`,
      raw: ({ xid }) => xid
    },
    {
      key: 'name',
      label: t('column.name'),
      cell: ({ name }) => html`<${Name} text=${name} />`,
      raw: ({ name }) => name
    },
    {
      key: 'application',
      label: t('column.application'),
      cell: ({ application }) => html`<${Name} text=${application} />`,
      raw: ({ application }) => application
    },
    {
      key: 'group',
      label: t('column.group'),
      cell: ({ group }) => html`<${Name} text=${group} />`,
      raw: ({ group }) => group
    },
    {
      key: 'server',
      label: t('column.server'),
      cell: ({ server = '' }) => html`<${Name} text=${server} />`,
      raw: ({ server = '' }) => server
    },
    {
      key: 'begun',
      label: t('column.begun'),
      kind: 'tight',
      cell: ({ begun }) => html`<${Time} at=${begun} />`,
      raw: ({ begun }) => fullTime(begun)
    },
    {
      key: 'duration',
      label: t('column.duration'),
      kind: 'number',
      cell: (row) => html`<${Duration} of=${row} until=${until} />`,
      raw: (row) => (row.ended === null ? serverTime() - row.begun : lasted(row))
    },
    {
      key: 'branches',
      label: t('column.branches'),
      kind: 'number',
      cell: ({ branches }) => branches,
      raw: ({ branches }) => branches
    },
    {
      key: 'attempts',
      label: t('column.attempts'),
      kind: 'number',
      cell: ({ attempts }) => attempts || '',
      raw: ({ attempts }) => attempts
    },
    {
      key: 'timeout',
      label: t('column.timeout'),
      kind: 'number',
      cell: ({ timeout }) => duration(timeout),
      raw: ({ timeout }) => timeout
    },
    {
      key: 'note',
      label: t('column.note'),
      kind: 'wide',
      cell: (row) => html`<div class="brief"><${Name} text=${noteOf(row)} whole /></div>`,
      raw: noteOf
    },
    {
      key: 'labels',
      label: t('column.labels'),
      cell: (row) => html`<${Labels} of=${row} />`,
      raw: (row) => labelTexts(row).join('\n')
    },
    ...END_MARKS.map((mark) => ({
      key: mark,
      label: t(mark),
      kind: /** @type {const} */ ('tight'),
      cell: (/** @type {TransactionSummary} */ row) => html`<${Marks} of=${{ [mark]: row[mark] }} />`,
      raw: (/** @type {TransactionSummary} */ row) => row[mark] ?? false
    }))
  ]
}

/** @param {TransactionSummary} row */
function noteOf(row) {
  const mark = markOf(row)
  return fromServer(row.trouble) || (mark ? t(`aboutMark.${mark}`) : causeText(row))
}

/**
 * Returns the chosen columns. The column for labels is shown only if a row has labels.
 * @param {readonly TransactionColumn[]} columns
 * @param {readonly string[]} names
 * @param {readonly TransactionSummary[]} [rows]
 */
export function shownColumns(columns, names, rows = []) {
  return columns.filter(({ key }) => names.includes(key) && (key !== 'labels' || rows.some(({ labels }) => labels)))
}

const USUAL = ['status', 'xid', 'name', 'application', 'begun', 'duration', 'attempts', 'note', 'labels']

/** @returns {readonly string[]} */
export function chosenColumns() {
  const names = (saved.get('columns') ?? '').split(',').filter((name) => name !== '')
  return names.length === 0 ? USUAL : names
}

/** @param {readonly string[]} names */
export function chooseColumns(names) {
  saved.set('columns', names.join(','))
}
