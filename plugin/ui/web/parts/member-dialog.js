// The dialog that drains, promotes or removes a node, after explaining what that means.
import { useState } from 'preact/hooks'
import { post } from '../server/http.js'
import { serverTime } from '../state/state.js'
import { time } from '../texts/format.js'
import { t, visible } from '../texts/text.js'
import { Notice } from './basic.js'
import { Dialog } from './dialog.js'
import { html, valueTo } from './html.js'
import { useName } from './use-name.js'
import { useRequest } from './use-request.js'

/**
 * @import { MemberView } from '../../../admin/api/cluster-view.ts'
 * @typedef {'drain' | 'leave' | 'promote'} MemberAction
 */

/** Longer than the gateway waits for the node, so that the node's reason for a refusal arrives. */
const CHANGE_TIMEOUT_MS = 35_000

/**
 * @param {{ wanted: { node: MemberView, action: MemberAction }, members: readonly MemberView[],
 *   onClose: () => void, onDone: (text: string) => void }} props
 */
export function MemberDialog({ wanted: { node, action }, members, onClose, onDone }) {
  const { busy, error, ask } = useRequest()
  const { by, field, keep } = useName()
  const [typed, setTyped] = useState('')
  const [reason, setReason] = useState('')
  const isReady = !busy && by !== '' && (action !== 'leave' || typed.trim() === node.name)
  const act = () =>
    isReady &&
    ask(async () => {
      keep()
      // Any node can be asked; a node that is to leave may not answer.
      const asked = members.find(({ name, up }) => up && name !== node.name) ?? node
      const path = `members/${node.name}/${action}`
      const url = `nodes/${encodeURIComponent(asked.name)}/${path}`
      await post(url, { by, reason: reason.trim() }, { timeoutMs: CHANGE_TIMEOUT_MS })
      // The notice stays, so it says only what has happened. The table shows the current state.
      onDone(t(`node.${action}.done`, { node: visible(node.name), time: time(serverTime()) }))
    }, true)
  return html`<${Dialog}
    title=${`${t(`node.${action}`)}: ${visible(node.name)}`}
    onClose=${onClose}
    onSubmit=${act}
    isBusy=${busy}
    buttons=${html`<button type="submit" class=${action === 'leave' ? 'danger' : 'main'} disabled=${!isReady}>${t(`node.${action}`)}</button>`}
  >
    <p>${t(`node.${action}.about`)}</p>
    ${error !== '' && html`<${Notice} tone="bad">${error}<//>`}
    <div class="fields">
      ${field}
      <label class="field">${t('node.reason')} <input maxlength="500" value=${reason} onInput=${valueTo(setReason)} /></label>
      ${
        action === 'leave' &&
        html`<label class="field">
          <span>${t('node.confirm')} <code>${visible(node.name)}</code></span>
          <input required autocomplete="off" spellcheck=${false} value=${typed} onInput=${valueTo(setTyped)} />
        </label>`
      }
    </div>
  <//>`
}
