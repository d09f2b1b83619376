// Lists live and ended transactions. The filter is in the URL, so a list can be shared.
import { useEffect, useRef, useState } from 'preact/hooks'
import { Incomplete, Notice, Trouble, toneOf } from '../parts/basic.js'
import { ExportMenu } from '../parts/export-menu.js'
import { Filter } from '../parts/filter.js'
import { html } from '../parts/html.js'
import { filterOf, ManyDialog } from '../parts/many-dialog.js'
import { Table } from '../parts/table.js'
import { chooseColumns, chosenColumns, shownColumns, transactionColumns } from '../parts/transaction-columns.js'
import { usePicks } from '../parts/use-picks.js'
import { useData } from '../server/live.js'
import { may } from '../server/login.js'
import { go, link, route } from '../state/route.js'
import { count, time } from '../texts/format.js'
import { t } from '../texts/text.js'

/**
 * @import { TransactionSummary } from '../../../../tc-core/operator/operator.ts'
 * @typedef {{ items: TransactionSummary[], matches: number | null, next: string | null, unavailable: number[] }} Page
 */

const PAGE_SIZE = 100
const LIVE_MS = 5_000
/** Ended transactions are refreshed rarely, because the server may have to search the whole history each time. */
const ENDED_MS = 60_000

export function TransactionsPage() {
  const { query } = route.value
  const isEnded = query.get('ended') === 'true'
  const [names, setNames] = useState(chosenColumns)
  const [isMany, setMany] = useState(false)
  /** What the user has typed into the filter without searching, and at which query. The tabs take it along. */
  const [edit, setEdit] = useState(/** @type {import('../parts/filter.js').Edit | null} */ (null))
  const isEdited = edit?.query === query
  const tabQuery = isEdited ? edit.typed : query
  // Rows must not move while the user points at one of them.
  const list = useRef(/** @type {HTMLElement | null} */ (null))
  const hold = () => list.current?.matches(':hover, :focus-within') ?? false
  const asked = new URLSearchParams(query)
  asked.set('limit', String(PAGE_SIZE))
  const live = /** @type {import('../server/live.js').Live<Page>} */ (
    useData(`api/v1/transactions?${asked}`, { hold, every: isEnded ? ENDED_MS : LIVE_MS })
  )
  const { data, busy, at, reload } = live
  const columns = transactionColumns(at)
  const next = new URLSearchParams(query)
  if (data?.next) next.set('after', data.next)
  const first = new URLSearchParams(query)
  first.delete('after')
  const picks = usePicks(String(first))
  const mayAct = !isEnded && may('operator')
  const filter = filterOf(query)
  const selection = picks.xids.length > 0 ? { xids: picks.xids } : { filter }
  const hasSelection = picks.xids.length > 0 || (Object.keys(filter).length > 0 && (data?.matches ?? 0) > 0)
  // The server stops a long search after a while and says where it goes on.
  const isSearching = !busy && data?.items.length === 0 && data.next !== null
  useEffect(() => {
    if (isSearching) go(link('transactions', next), { replace: true })
  }, [isSearching, data])
  const change = (/** @type {string} */ key, /** @type {boolean} */ isOn) => {
    const chosen = columns.map((column) => column.key).filter((name) => (name === key ? isOn : names.includes(name)))
    if (chosen.length === 0) return
    chooseColumns(chosen)
    setNames(chosen)
  }
  return html`
    <div class="title">
      <h1>${t('page.transactions')}</h1>
      <div class="tabs" role="group" aria-label=${t('transactions.which')}>
        <a href=${tabLink(tabQuery, false)} aria-current=${isEnded ? undefined : 'true'}>${t('transactions.live')}</a>
        <a href=${tabLink(tabQuery, true)} aria-current=${isEnded ? 'true' : undefined}>${t('transactions.ended')}</a>
      </div>
    </div>
    <${Filter} key=${String(query)} query=${query} onEdit=${setEdit} />
    ${isEdited && html`<${Notice}>${t('filter.edited')}<//>`}
    <${Trouble} of=${live} />
    <${Incomplete} of=${data} />
    <div class="tools">
      <span class="grow quiet">
        <span role="status">
          ${
            data !== null &&
            data.matches !== null &&
            t('transactions.count', { count: data.matches, number: count(data.matches) })
          }
        </span>
        ${at > 0 && html` <span class="since">${t('asOf', { time: time(at) })}</span>`}
      </span>
      ${
        mayAct &&
        hasSelection &&
        html`<button type="button" disabled=${isEdited} onClick=${() => setMany(true)}>
          ${picks.xids.length > 0 ? t('many.openPicked', { number: count(picks.xids.length) }) : t('many.open')}
        </button>`
      }
      ${mayAct && picks.xids.length > 0 && html`<button type="button" onClick=${picks.clear}>${t('many.unpick')}</button>`}
      <button type="button" onClick=${reload}>${t('reload')}</button>
      <${Columns} columns=${columns} names=${names} onChange=${change} />
      <${ExportMenu} query=${query} disabled=${isEdited} />
    </div>
    <div ref=${list}>
      <${Table}
        label=${t('page.transactions')}
        columns=${[...(mayAct ? [picks.column] : []), ...shownColumns(columns, names, data?.items)]}
        rows=${data?.items ?? null}
        keyOf=${(/** @type {TransactionSummary} */ { xid }) => xid}
        toneOf=${toneOf}
        busy=${busy || isSearching}
        empty=${[...first.keys()].some((key) => key !== 'ended') ? t('transactions.noMatch') : t('transactions.none')}
      />
    </div>
    ${
      isMany &&
      html`<${ManyDialog}
        key=${String(query)}
        selection=${selection}
        onClose=${(/** @type {boolean} */ hasActed) => {
          setMany(false)
          if (hasActed) picks.clear()
          reload()
        }}
      />`
    }
    ${
      !isEnded &&
      data?.matches === 0 &&
      query.size > 0 &&
      html`<p><a href=${tabLink(query, true)}>${t('transactions.searchEnded')}</a></p>`
    }
    <nav class="pages" aria-label=${t('pages')}>
      ${query.has('after') && html`<a class="button" href=${link('transactions', first)}>${t('pages.first')}</a>`}
      ${data?.next && html`<a class="button" href=${link('transactions', next)}>${t('pages.next')}</a>`}
    </nav>
  `
}

/**
 * The link to a tab. The filters that fit only the other one are left out.
 * @param {URLSearchParams} query
 * @param {boolean} isEnded
 */
function tabLink(query, isEnded) {
  const rest = new URLSearchParams(query)
  const isOther = isEnded !== (query.get('ended') === 'true')
  for (const name of isOther ? ['stage', 'status', 'olderThan', 'problem', 'givenUp', 'unconfirmed'] : [])
    rest.delete(name)
  for (const name of ['after', 'ended']) rest.delete(name)
  if (isEnded) rest.set('ended', 'true')
  return link('transactions', rest)
}

/** @param {{ columns: readonly import('../parts/transaction-columns.js').TransactionColumn[], names: readonly string[],
 *   onChange: (key: string, isOn: boolean) => void }} props */
function Columns({ columns, names, onChange }) {
  const close = (/** @type {any} */ event) => {
    const isLeft = event.type === 'focusout' && !event.currentTarget.contains(event.relatedTarget)
    if (isLeft || event.key === 'Escape') event.currentTarget.open = false
  }
  // The focus can go into the box itself, so that a click between its fields does not close it.
  return html`<details class="menu" onFocusOut=${close} onKeyDown=${close}>
    <summary class="button">${t('columns')}</summary>
    <fieldset tabindex="-1">
      <legend class="hidden">${t('columns')}</legend>
      ${columns.map(
        ({ key, label }) => html`<label key=${key}>
          <input
            type="checkbox"
            checked=${names.includes(key)}
            onChange=${(/** @type {any} */ event) => onChange(key, event.target.checked)}
          />
          ${label}
        </label>`
      )}
    </fieldset>
  </details>`
}
