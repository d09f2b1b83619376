// The messages of a transaction, as their services know them. They are read apart from the page, which never waits.
import { useEffect, useState } from 'preact/hooks'
import { transactionPath } from '../server/http.js'
import { useData } from '../server/live.js'
import { may } from '../server/login.js'
import { count, duration } from '../texts/format.js'
import { rich, t, visible } from '../texts/text.js'
import { Name, Notice, Time, Trouble } from './basic.js'
import { html } from './html.js'
import { useRetryMessages } from './retry-messages.js'
import { Table } from './table.js'

/**
 * @import { TransactionDetail } from '../../../../tc-core/operator/operator.ts'
 * @import { MessageList, MessageView, Retry } from '../../../admin/messages/views.ts'
 */

const TONES = {
  scheduled: 'open',
  cancelled: 'back',
  delayed: 'open',
  due: 'busy',
  sending: 'busy',
  failing: 'warn',
  stopped: 'bad',
  sent: 'good',
  unknown: 'held'
}
const EVERY_MS = 3_000
/** While no message can change its state any more, this many reads in a row are skipped. */
const QUIET_SKIPS = 10
/** The most chained messages that stay in the list after they are sent. Their ids travel in the address. */
const MAX_SEEN = 20

const hasFailed = (/** @type {MessageView} */ { state }) => state === 'failing' || state === 'stopped'
const isFinal = (/** @type {MessageView} */ { state, why }) => ['sent', 'cancelled'].includes(state) || why === 'no-row'

/** @param {{ xid: string, of: TransactionDetail | null }} props of: null if the transaction is not remembered */
export function Messages({ xid, of }) {
  const [seen, setSeen] = useState(/** @type {string[]} */ ([]))
  const query = seen.length > 0 ? `?${new URLSearchParams({ seen: seen.join() })}` : ''
  const live = /** @type {import('../server/live.js').Live<MessageList>} */ (
    useData(`${transactionPath(xid)}/messages${query}`, {
      every: EVERY_MS,
      skips: (/** @type {MessageList} */ { items }) => (items.every(isFinal) ? QUIET_SKIPS : 0)
    })
  )
  const { data, reload } = live
  const own = of?.branchList.filter(({ action }) => action?.kind === 'message') ?? []
  // The page hears of a decision or a new message at once. Read the list then too, or it would lag behind the page.
  useEffect(() => {
    if (data !== null) reload()
  }, [of?.status, own.length])
  useEffect(() => {
    const chained = data?.items.filter(({ id, isChained }) => isChained && !seen.includes(id)) ?? []
    if (chained.length > 0 && seen.length < MAX_SEEN)
      setSeen([...seen, ...chained.map(({ id }) => id)].slice(0, MAX_SEEN))
  }, [data])
  const retry = useRetryMessages(reload)
  if (own.length === 0 && !data?.items.length) return null
  const canAct = may('operator') && data?.items.some(hasFailed)
  return html`<section>
    <h2>${t('messages')} <span class="quiet">${data && count(data.items.length)}</span></h2>
    <${Trouble} of=${live} />
    ${retry.shown}
    <${Table}
      label=${t('messages')}
      columns=${columnsOf(canAct ? retry.open : null)}
      rows=${data?.items ?? null}
      keyOf=${(/** @type {MessageView} */ { application, id }) => `${application} ${id}`}
      busy=${data === null && live.error === null}
    />
    ${data?.incomplete.map(
      ({ application, why }) =>
        html`<${Notice} tone="warn">${application ? t('messages.missingOf', { application: visible(application) }) : t('messages.missing')} ${t(`messageWhy.${why}`)}<//>`
    )}
  </section>`
}

/**
 * @param {((retry: Retry) => void) | null} onRetry
 * @returns {import('./table.js').Column<MessageView>[]}
 */
function columnsOf(onRetry) {
  /** @type {import('./table.js').Column<MessageView>[]} */
  const columns = [
    { key: 'name', label: t('messages.name'), cell: Message },
    { key: 'state', label: t('column.status'), cell: State },
    {
      key: 'attempts',
      label: t('messages.attempts'),
      kind: 'number',
      cell: ({ attempts }) => (attempts === undefined ? html`<span class="quiet">–</span>` : count(attempts))
    },
    {
      key: 'error',
      label: t('column.lastError'),
      kind: 'wide',
      cell: ({ error = '' }) => html`<${Name} text=${error} whole />`
    }
  ]
  if (!onRetry) return columns
  const buttons = (/** @type {MessageView} */ { application, name, id }) =>
    html`<button type="button" class="small" onClick=${() => onRetry({ application, name, id })}>${t('messages.retry')}</button>
      ${' '}<button type="button" class="small" onClick=${() => onRetry({ application, name })}>${t('messages.retryAll')}</button>`
  return [...columns, { key: 'act', label: t('actions'), kind: 'tight', cell: (one) => hasFailed(one) && buttons(one) }]
}

/** @param {MessageView} message */
function Message({ name, application, isChained }) {
  return html`<div class="stack">
    <span class="line"><${Name} text=${name} /> ${isChained && html`<span class="mode" title=${t('messages.aboutChained')}>${t('messages.chained')}</span>`}</span>
    <span class="quiet small-text"><${Name} text=${application} /></span>
  </div>`
}

/** @param {MessageView} message */
function State({ state, dueAt, why, reportedMsAgo }) {
  const hasTime = dueAt !== undefined && (state === 'delayed' || state === 'sending' || state === 'failing')
  const note = hasTime
    ? rich(`messageTime.${state}`, { time: html`<${Time} at=${dueAt} />` })
    : why && t(`messageWhy.${why}`)
  return html`<div class="stack message-state">
    <span><span class=${`badge ${TONES[state]}`}>${t(`messageState.${state}`)}</span></span>
    ${note && html`<span class="quiet small-text">${note}</span>`}
    ${reportedMsAgo !== undefined && html`<span class="quiet small-text">${t('messages.wasUnsent', { time: duration(reportedMsAgo) })}</span>`}
  </div>`
}
