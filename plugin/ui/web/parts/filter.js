// The filter of the list of transactions.

import { END_MARKS } from '../model/marks.js'
import { statusText } from '../model/sentences.js'
import { STATUSES } from '../model/statuses.js'
import { go, link, transactionLink } from '../state/route.js'
import { toInput } from '../texts/format.js'
import { named, t } from '../texts/text.js'
import { ClearLink } from './clear-link.js'
import { html } from './html.js'

const TEXTS = /** @type {const} */ (['name', 'xid', 'application', 'row', 'resource', 'group'])
const STAGES = ['open', 'committing', 'rolling-back', 'paused', 'failed']
const AGES = /** @type {const} */ ([10_000, 60_000, 600_000, 3_600_000])

/**
 * @typedef {{ query: URLSearchParams, typed: URLSearchParams }} Edit
 * @param {{ query: URLSearchParams, onEdit: (edit: Edit | null) => void }} props onEdit: is called when the user types
 * into the form, and with null when the form no longer differs from the query
 */
export function Filter({ query, onEdit }) {
  const isEnded = query.get('ended') === 'true'
  const value = (/** @type {string} */ key) => query.get(key) ?? ''
  const apply = (/** @type {any} */ event) => {
    event.preventDefault()
    onEdit(null)
    const next = typedQuery(event.target.closest('form'), isEnded)
    // An XID alone names one transaction, whether live or ended, so go straight to its page.
    const xid = next.get('xid')
    go(xid !== null && next.size === (isEnded ? 2 : 1) ? transactionLink(xid) : link('transactions', next))
  }
  const edit = (/** @type {any} */ event) => onEdit({ query, typed: typedQuery(event.currentTarget, isEnded) })
  const isMore = ['resource', 'group', 'from', 'to', 'olderThan', 'status', 'exact'].some((key) => query.has(key))
  return html`<form class="filter" role="search" aria-label=${t('filter')} onSubmit=${apply} onInput=${edit}>
    ${!isEnded && html`<${Choice} name="stage" value=${value('stage')} onChange=${apply} options=${STAGES.map((stage) => [stage, named('stage', stage)])} />`}
    ${isEnded && END_MARKS.map((mark) => html`<${Choice} key=${mark} name=${mark} value=${value(mark)} onChange=${apply} options=${[['true', t('filter.yes')], ['false', t('filter.no')]]} />`)}
    ${TEXTS.slice(0, 4).map((name) => html`<${Field} key=${name} name=${name} value=${value(name)} />`)}
    <details class="more" open=${isMore}>
      <summary>${t('filter.more')}</summary>
      <div>
        ${TEXTS.slice(4).map((name) => html`<${Field} key=${name} name=${name} value=${value(name)} />`)}
        <${Choice} name="status" value=${value('status')} onChange=${apply}
          options=${STATUSES.filter(({ ended }) => ended === isEnded).map(({ name }) => [name, statusText(name)])} />
        ${!isEnded && html`<${Choice} name="olderThan" value=${value('olderThan')} onChange=${apply} options=${AGES.map((age) => [String(age), t(`age.${age}`)])} />`}
        <${Choice} name="exact" value=${value('exact')} onChange=${apply} none=${t('filter.no')} options=${[['true', t('filter.yes')]]} />
        <label class="field">${t('filter.from')} <input type="datetime-local" name="from" value=${toInput(value('from'))} /></label>
        <label class="field">${t('filter.to')} <input type="datetime-local" name="to" value=${toInput(value('to'))} /></label>
      </div>
    </details>
    ${query.has('problem') && html`<label class="only"><input type="checkbox" name="problem" value=${value('problem')} checked onChange=${apply} /> ${t('filter.onlyProblem')}</label>`}
    <div class="buttons">
      <button type="submit" class="main">${t('filter.apply')}</button>
      <${ClearLink} href=${link('transactions', { ended: isEnded ? 'true' : '' })} onClear=${() => onEdit(null)} />
    </div>
  </form>`
}

/**
 * The query that the form describes, also if it was not submitted.
 * @param {HTMLFormElement} form
 * @param {boolean} isEnded
 */
function typedQuery(form, isEnded) {
  const query = new URLSearchParams(isEnded ? { ended: 'true' } : {})
  for (const [key, given] of new FormData(form)) {
    const text = String(given).trim()
    if (text !== '') query.set(key, key === 'from' || key === 'to' ? String(new Date(text).getTime()) : text)
  }
  return query
}

/** @param {{ name: typeof TEXTS[number], value: string }} props */
function Field({ name, value }) {
  return html`<label class="field">${t(`filter.${name}`)} <input type="search" name=${name} value=${value} spellcheck=${false} autocomplete="off" /></label>`
}

/**
 * @param {{ name: 'stage' | 'status' | 'olderThan' | 'givenUp' | 'unconfirmed' | 'exact', value: string, none?: string,
 *   options: readonly (readonly [string, string])[], onChange: (event: Event) => void }} props
 */
function Choice({ name, value, none = t('filter.all'), options, onChange }) {
  return html`<label class="field">
    ${t(`filter.${name}`)}
    <select name=${name} value=${value} onChange=${onChange}>
      <option value="">${none}</option>
      ${options.map(([key, label]) => html`<option key=${key} value=${key}>${label}</option>`)}
    </select>
  </label>`
}
