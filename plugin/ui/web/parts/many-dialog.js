// One action on several transactions: lists them first, then acts on exactly those, then says what was done.

import { useEffect, useRef, useState } from 'preact/hooks'
import { isFinal, keyOf, ON_HOLD } from '../model/choices.js'
import { carryOut, phraseFor, previewOf } from '../server/batch.js'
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
const FIRST = { after: /** @type {string | undefined} */ (undefined), before: 0, total: 0 }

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
  /** Where this batch begins, how many the batches before it have listed, and how many fitted at first. */
  const [place, setPlace] = useState(FIRST)
  const stop = () => running.current.abort()
  useEffect(() => stop, [])
  const choose = (/** @type {string} */ chosen, at = FIRST) => {
    stop()
    const { signal } = (running.current = new AbortController())
    setAction(chosen)
    setPlace(at)
    setPreview(null)
    setLines(null)
    setTyped('')
    if (chosen === '') return
    ask(async () => {
      const answer = await previewOf({ action: chosen, ...choiceOf(chosen), ...selection }, at.after)
      if (!signal.aborted) setPreview(answer)
    })
  }
  const xids = preview === null ? [] : possibleIn(preview)
  const confirm = preview?.confirm ? phraseFor(preview.confirm, xids.length) : null
  const total = place.total || (preview?.total ?? 0)
  const listed = place.before + (preview?.matches ?? 0)
  const numbers = { from: count(place.before + 1), to: count(listed), total: count(Math.max(total, listed)) }
  const progress =
    preview?.matches && (preview.next || place.after) ? html`<p><strong>${t('many.batch', numbers)}</strong></p>` : null
  const next =
    preview?.next &&
    html`<button type="button" onClick=${() => choose(action, { after: preview.next, before: listed, total })}>${t('many.next')}</button>`
  const isReady = !busy && xids.length > 0 && by !== '' && reason.trim() !== '' && typed.trim() === (confirm ?? '')
  const act = () =>
    isReady &&
    ask(() => {
      keep()
      setLines([])
      const tell = (/** @type {Line[]} */ more) => setLines((known) => [...(known ?? []), ...more])
      const batch = { action, ...choiceOf(action), ...selection, xids, by, reason: reason.trim() }
      return carryOut(batch, { confirmed: confirm, stop: running.current.signal, tell })
    }, true)
  const again = html`<button type="button" onClick=${() => choose(action, place)}>${t('many.again')}</button>`
  if (preview !== null && lines !== null) {
    const isComplete = lines.length === xids.length && lines.every(({ refused }) => refused === null)
    return html`<${Dialog}
      title=${named('action', action)}
      onClose=${busy ? stop : () => onClose(true)}
      onEscape=${isComplete && !busy ? undefined : stop}
      close=${t(busy ? 'cancel' : 'close')}
      buttons=${!busy && html`${!isComplete && again}${lines.length === xids.length && next}`}
    >
      ${progress}
      <${Result} of=${preview} lines=${lines} isRunning=${busy} error=${error} />
    <//>`
  }
  return html`<${Dialog}
    title=${t('many')}
    onClose=${() => onClose(place !== FIRST)}
    onSubmit=${act}
    buttons=${html`${action !== '' && !busy && xids.length === 0 && html`${again}${next}`}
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
        ${progress}
        <${Preview} of=${preview} />
        ${isFinal(choiceOf(action)?.action) && html`<${Notice} tone="warn">${t('act.final')}<//>`}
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
