// Exports all transactions that fit the filter, page by page.
import { useRef, useState } from 'preact/hooks'
import { csvOf, download } from '../model/export.js'
import { namedFirst } from '../server/found.js'
import { get } from '../server/http.js'
import { count } from '../texts/format.js'
import { named, t, visible } from '../texts/text.js'
import { html } from './html.js'
import { transactionColumns } from './transaction-columns.js'

/** @import { TransactionSummary } from '../../../../tc-core/operator/operator.ts' */

/**
 * The largest page that the server gives. Large pages are cheaper, because it looks at all transactions for each one.
 */
const PAGE_SIZE = 1_000
/** The most transactions in an export. A browser tab can hold this many in memory, and a spreadsheet can show them. */
const MAX = 200_000

/** The last column in the results of a search. */
const FOUND_IN = {
  key: 'match',
  raw: (/** @type {TransactionSummary} */ { match }) => match && `${named('match', match.field)}: ${match.text}`
}

/** @param {{ query: URLSearchParams, disabled?: boolean }} props */
export function ExportMenu({ query, disabled = false }) {
  const [done, setDone] = useState(/** @type {number | null} */ (null))
  /** What is wrong with the export. */
  const [note, setNote] = useState('')
  const abort = useRef(/** @type {AbortController | null} */ (null))
  const run = async (/** @type {'csv' | 'json'} */ kind) => {
    const { signal } = (abort.current = new AbortController())
    setNote('')
    setDone(0)
    try {
      const { items, unavailable, isCut } = await all(query, signal, setDone)
      save(kind, namedFirst(items))
      if (isCut) setNote(t('export.cut', { number: count(items.length) }))
      if (unavailable.length > 0)
        setNote(t('incomplete', { count: unavailable.length, fragments: unavailable.join(', ') }))
    } catch (problem) {
      if (!signal.aborted) setNote(`${t('export.failed')} ${visible(/** @type {Error} */ (problem).message)}`)
    }
    setDone(null)
  }
  if (done !== null) {
    return html`<span role="status">${t('export.running', { number: count(done) })}</span>
      <button type="button" onClick=${() => abort.current?.abort()}>${t('cancel')}</button>`
  }
  return html`${note !== '' && html`<span class="bad-text" role="alert">${note}</span>`}
    <button type="button" disabled=${disabled} aria-label=${t('export.csv')} onClick=${() => run('csv')}>CSV</button>
    <button type="button" disabled=${disabled} aria-label=${t('export.json')} onClick=${() => run('json')}>JSON</button>`
}

/**
 * @param {URLSearchParams} query
 * @param {AbortSignal} signal
 * @param {(count: number) => void} tell
 */
async function all(query, signal, tell) {
  /** @type {TransactionSummary[]} */
  const items = []
  /** @type {Set<number>} */
  const unavailable = new Set()
  const asked = new URLSearchParams(query)
  asked.delete('after')
  asked.set('limit', String(PAGE_SIZE))
  for (;;) {
    const page = await get(`api/v1/transactions?${asked}`, signal)
    items.push(...page.items)
    for (const fragment of page.unavailable) unavailable.add(fragment)
    tell(items.length)
    const isCut = page.next !== null && items.length >= MAX
    if (page.next === null || isCut) return { items, unavailable: [...unavailable], isCut }
    asked.set('after', page.next)
  }
}

/**
 * @param {'csv' | 'json'} kind
 * @param {readonly TransactionSummary[]} items
 */
function save(kind, items) {
  const name = `transactions-${new Date().toISOString().slice(0, 19).replaceAll(':', '')}.${kind}`
  if (kind === 'json') {
    download(name, 'application/json', `${JSON.stringify(items, null, 2)}\n`)
    return
  }
  const columns = [...transactionColumns(), ...(items.some(({ match }) => match) ? [FOUND_IN] : [])]
  const rows = items.map((item) => columns.map(({ raw }) => raw(item)))
  download(
    name,
    'text/csv',
    csvOf(
      columns.map(({ key }) => key),
      rows
    )
  )
}
