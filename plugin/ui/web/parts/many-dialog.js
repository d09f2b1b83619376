// One action on several transactions: lists them first, then acts on exactly those, then says what was done.

import { useEffect, useRef, useState } from 'preact/hooks'
import { keyOf, ON_HOLD } from '../model/choices.js'
import { carryOut, previewOf } from '../server/batch.js'
import { count } from '../texts/format.js'
import { named, t } from '../texts/text.js'
import { Notice } from './basic.js'
import { Dialog } from './dialog.js'
import { html, valueTo } from './html.js'
import { FilterText, Preview, possibleIn, Result } from './many-lists.js'
import { useName } from './use-name.js'
import { useRequest } from './use-request.js'

/**
 * @import { Line } from '../server/batch.js'
 * @import { DryRun } from './many-lists.js'
 */

/** `mark` is not offered, because repairs by hand are marked one by one. */
const ACTIONS = /** @type {const} */ (['retry', 'pause', 'resume', 'rollback', 'give-up'])
/** @type {import('../model/choices.js').Choice[]} */
const USUAL = ACTIONS.map((action) => ({ action }))
const choiceOf = (/** @type {string} */ key) => [...USUAL, ...ON_HOLD].find((one) => keyOf(one) === key)
const optionsOf = (/** @type {typeof USUAL} */ choices) =>
  choices.map(keyOf).map((key) => html`<option key=${key} value=${key}>${named('action', key)}</option>`)
/** The fields of the filter that are not texts. */
const NUMBERS = ['from', 'to', 'olderThan']
const FLAGS = ['exact', 'givenUp', 'unconfirmed']

/**
 * Converts the filter in the URL to the form that the API needs.
 * @param {URLSearchParams} query
 */
export function filterOf(query) {
  const entries = [...query].filter(([key]) => key !== 'after' && key !== 'ended')
  return Object.fromEntries(
    entries.map(([key, text]) => [
      key,
      NUMBERS.includes(key) ? Number(text) : FLAGS.includes(key) ? text === 'true' : text
    ])
  )
}

/** @param {{ selection: { filter: Record<string, unknown> } | { xids: string[] },
 *   onClose: (hasActed: boolean) => void }} props */
export function ManyDialog({ selection, onClose }) {
  const [action, setAction] = useState('')
  const [preview, setPreview] = useState(/** @type {DryRun | null} */ (null))
  /** The results so far; null until the action starts. */
  const [lines, setLines] = useState(/** @type {Line[] | null} */ (null))
  const { busy, error, ask } = useRequest()
  /** Ends the newest preview or action. The answer to an earlier preview may arrive later, and is then ignored. */
  const running = useRef(new AbortController())
  const { by, field, keep } = useName()
  const [reason, setReason] = useState('')
  const [typed, setTyped] = useState('')
  const stop = () => running.current.abort()
  useEffect(() => stop, [])
  const choose = (/** @type {string} */ chosen) => {
    stop()
    const { signal } = (running.current = new AbortController())
    setAction(chosen)
    setPreview(null)
    setLines(null)
    setTyped('')
    if (chosen === '') return
    ask(async () => {
      const answer = await previewOf({ action: chosen, ...choiceOf(chosen), ...selection })
      if (!signal.aborted) setPreview(answer)
    })
  }
  const xids = preview === null ? [] : possibleIn(preview)
  const confirm = preview?.confirm ?? null
  const isReady = !busy && xids.length > 0 && by !== '' && reason.trim() !== '' && typed.trim() === (confirm ?? '')
  const act = () =>
    isReady &&
    ask(() => {
      keep()
      setLines([])
      const tell = (/** @type {Line[]} */ more) => setLines((known) => [...(known ?? []), ...more])
      const batch = { action, ...choiceOf(action), ...selection, xids, by, reason: reason.trim() }
      return carryOut(batch, { isConfirmed: confirm !== null, stop: running.current.signal, tell })
    }, true)
  const again = html`<button type="button" onClick=${() => choose(action)}>${t('many.again')}</button>`
  if (preview !== null && lines !== null) {
    const isComplete = lines.length === xids.length && lines.every(({ refused }) => refused === null)
    return html`<${Dialog}
      title=${named('action', action)}
      onClose=${busy ? stop : () => onClose(true)}
      close=${t(busy ? 'cancel' : 'close')}
      buttons=${!busy && !isComplete && again}
    >
      <${Result} of=${preview} lines=${lines} isRunning=${busy} error=${error} />
    <//>`
  }
  return html`<${Dialog}
    title=${t('many')}
    onClose=${() => onClose(false)}
    onSubmit=${act}
    buttons=${html`${action !== '' && !busy && xids.length === 0 && again}
      <button type="submit" class=${confirm ? 'danger' : 'main'} disabled=${!isReady}>
        ${action === '' ? t('many.act') : `${named('action', action)}: ${count(xids.length)}`}
      </button>`}
  >
    ${'filter' in selection && html`<${FilterText} of=${selection.filter} />`}
    <label class="field">
      ${t('many.action')}
      <select value=${action} onChange=${valueTo(choose)}>
        <option value="">–</option>
        ${optionsOf(USUAL)}
        <optgroup label=${t('hold')}>${optionsOf(ON_HOLD)}</optgroup>
      </select>
    </label>
    ${action !== '' && html`<p>${named('about', choiceOf(action)?.action ?? action)}</p>`}
    ${error !== '' && html`<${Notice} tone="bad">${error}<//>`}
    ${busy && html`<p class="quiet" role="status">${t('loading')}</p>`}
    ${
      preview !== null &&
      html`
        <${Preview} of=${preview} />
        ${field}
        <label class="field">${t('act.reason')} <input required maxlength="500" value=${reason} onInput=${valueTo(setReason)} /></label>
        ${
          confirm !== null &&
          html`<label class="field">
            <span>${t('many.confirm')} <code>${confirm}</code></span>
            <input required autocomplete="off" spellcheck=${false} value=${typed} onInput=${valueTo(setTyped)} />
          </label>`
        }
      `
    }
  <//>`
}
