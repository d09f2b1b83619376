// The name of the person who acts: the user who has logged in, or else the name that is typed into a field.
import { useState } from 'preact/hooks'
import { settings } from '../server/settings.js'
import { saved } from '../state/state.js'
import { t, visible } from '../texts/text.js'
import { html, valueTo } from './html.js'

/** @returns {{ by: string, field: unknown, keep: () => void }} `keep` saves the name for the next dialog */
export function useName() {
  const [typed, setTyped] = useState(saved.get('name') ?? '')
  const name = settings.value.user?.name ?? ''
  if (name !== '') return { by: name, field: html`<p>${t('act.as')} <strong>${visible(name)}</strong></p>`, keep() {} }
  return {
    by: typed.trim(),
    field: html`<label class="field">
      ${t('act.by')} <input required maxlength="100" autocomplete="username" value=${typed} onInput=${valueTo(setTyped)} />
    </label>`,
    keep: () => saved.set('name', typed)
  }
}
