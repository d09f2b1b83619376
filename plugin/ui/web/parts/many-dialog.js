// One action on all transactions that fit the filter: counts them first, then acts, then says what was refused.
import { useRef, useState } from 'preact/hooks'
import { post } from '../server/http.js'
import { count } from '../texts/format.js'
import { named, t, visible } from '../texts/text.js'
import { Incomplete, Notice, Xid } from './basic.js'
import { Dialog } from './dialog.js'
import { html, valueTo } from './html.js'
import { useName } from './use-name.js'
import { useRequest } from './use-request.js'

/**
 * @typedef {{ matches: number, refused: { xid: string, text: string }[], dangerous: number, confirm: string | null,
 *   unavailable: number[] }} DryRun
 * @typedef {{ xid: string, refused: string | null }} Line
 */

/** `mark` is not offered, because repairs by hand are marked one by one. */
const ACTIONS = /** @type {const} */ (['retry', 'pause', 'resume', 'rollback', 'give-up'])
const NUMBERS = ['from', 'to', 'olderThan']
const MAX_REFUSED = 20
/** The timeout of a bulk action, which may have a thousand transactions (ms). */
const MANY_MS = 600_000

/**
 * Converts the filter in the URL to the form that the API needs.
 * @param {URLSearchParams} query
 */
export function filterOf(query) {
  const entries = [...query].filter(([key]) => key !== 'after' && key !== 'ended')
  return Object.fromEntries(entries.map(([key, value]) => [key, NUMBERS.includes(key) ? Number(value) : value]))
}

/** @param {{ query: URLSearchParams, onClose: () => void }} props */
export function ManyDialog({ query, onClose }) {
  const [action, setAction] = useState('')
  const [dryRun, setDryRun] = useState(/** @type {DryRun | null} */ (null))
  const [result, setResult] = useState(/** @type {Line[] | null} */ (null))
  const { busy, error, ask } = useRequest()
  /** The action of the newest dry run. The answer to an earlier one may arrive later, and is then ignored. */
  const asked = useRef('')
  const { by, field, keep } = useName()
  const [reason, setReason] = useState('')
  const [typed, setTyped] = useState('')
  const choose = (/** @type {string} */ chosen) => {
    setAction(chosen)
    setDryRun(null)
    asked.current = chosen
    if (chosen === '') return
    ask(async () => {
      const counted = await post('api/v1/act', { action: chosen, filter: filterOf(query), dryRun: true })
      if (asked.current === chosen) setDryRun(counted)
    })
  }
  const possible = dryRun === null ? 0 : dryRun.matches - dryRun.refused.length
  const isReady =
    !busy && possible > 0 && by !== '' && reason.trim() !== '' && (!dryRun?.confirm || typed.trim() === dryRun.confirm)
  const act = () =>
    isReady &&
    dryRun &&
    ask(async () => {
      keep()
      const confirm = dryRun.confirm === null ? {} : { confirm: dryRun.confirm }
      const who = { by, reason: reason.trim() }
      const body = { action, filter: filterOf(query), expected: dryRun.matches, ...who, ...confirm }
      setResult(linesOf(await post('api/v1/act', body, { timeoutMs: MANY_MS })))
    }, true)
  if (result !== null) {
    const refused = result.flatMap(({ xid, refused: text }) => (text === null ? [] : [{ xid, text }]))
    const done = result.length - refused.length
    return html`<${Dialog} title=${named('action', action)} onClose=${onClose} close=${t('close')}>
      <${Notice} tone=${done > 0 ? 'good' : 'warn'}>${t('many.done', { number: count(done) })}<//>
      <${Refused} of=${refused} />
    <//>`
  }
  return html`<${Dialog}
    title=${t('many')}
    onClose=${onClose}
    onSubmit=${act}
    buttons=${html`<button type="submit" class=${dryRun?.confirm ? 'danger' : 'main'} disabled=${!isReady}>
      ${action === '' ? t('many.act') : `${named('action', action)}: ${count(possible)}`}
    </button>`}
  >
    <label class="field">
      ${t('many.action')}
      <select value=${action} onChange=${valueTo(choose)}>
        <option value="">–</option>
        ${ACTIONS.map((name) => html`<option key=${name} value=${name}>${named('action', name)}</option>`)}
      </select>
    </label>
    ${action !== '' && html`<p>${named('about', action)}</p>`}
    ${error !== '' && html`<${Notice} tone="bad">${error}<//>`}
    ${busy && html`<p class="quiet" role="status">${t('loading')}</p>`}
    ${
      dryRun !== null &&
      html`
        <${Notice} tone=${dryRun.dangerous > 0 ? 'warn' : 'info'}>
          ${t('many.fits', { count: dryRun.matches, number: count(dryRun.matches), possible: count(possible) })}
          ${dryRun.dangerous > 0 && ` ${t('act.dangerous')}`}
        <//>
        <${Incomplete} of=${dryRun} />
        <${Refused} of=${dryRun.refused} />
        ${field}
        <label class="field">${t('act.reason')} <input required maxlength="500" value=${reason} onInput=${valueTo(setReason)} /></label>
        ${
          dryRun.confirm !== null &&
          html`<label class="field">
            <span>${t('many.confirm')} <code>${dryRun.confirm}</code></span>
            <input required autocomplete="off" spellcheck=${false} value=${typed} onInput=${valueTo(setTyped)} />
          </label>`
        }
      `
    }
  <//>`
}

/**
 * Parses the answer, which has a line of JSON for each transaction. An answer with one line arrives already parsed.
 * @param {any} answer
 * @returns {Line[]}
 */
function linesOf(answer) {
  if (typeof answer !== 'string') return [answer]
  const lines = answer.split('\n').filter(Boolean)
  return lines.map((line) => JSON.parse(line))
}

/** @param {{ of: DryRun['refused'] }} props */
function Refused({ of }) {
  if (of.length === 0) return null
  return html`<details class="data">
    <summary>${t('many.refused', { count: of.length, number: count(of.length) })}</summary>
    <ul class="rows">
      ${of.slice(0, MAX_REFUSED).map(({ xid, text }) => html`<li key=${xid}><${Xid} xid=${xid} /> ${visible(text)}</li>`)}
      ${of.length > MAX_REFUSED && html`<li class="quiet">${t('act.moreRows', { count: of.length - MAX_REFUSED })}</li>`}
    </ul>
  </details>`
}
