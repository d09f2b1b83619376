// Asks for the key of the cluster when the server wants signed requests.
import { useState } from 'preact/hooks'
import { keyWanted } from '../server/http.js'
import { t } from '../texts/text.js'
import { Notice } from './basic.js'
import { Dialog } from './dialog.js'
import { html, valueTo } from './html.js'

export function KeyDialog() {
  const wanted = keyWanted.value
  const [key, setKey] = useState('')
  if (wanted === null) return null
  const answer = (/** @type {string | null} */ given) => {
    setKey('')
    wanted.answer(given)
  }
  return html`<${Dialog}
    title=${t('key.title')}
    onClose=${() => answer(null)}
    onSubmit=${() => key !== '' && answer(key)}
    buttons=${html`<button type="submit" class="main" disabled=${key === ''}>${t('key.use')}</button>`}
  >
    ${wanted.wasWrong && html`<${Notice} tone="bad">${t('key.wrong')}<//>`}
    <p>${t('key.why')}</p>
    <label class="field">
      ${t('key.label')}
      <input
        type="password"
        autocomplete="off"
        value=${key}
        onInput=${valueTo(setKey)}
      />
    </label>
  <//>`
}
