// The link that clears a filter. Without a filter in the URL it leads nowhere, so it also empties the form itself.
import { t } from '../texts/text.js'
import { html } from './html.js'

/** @param {{ href: string, onClear?: () => void }} props */
export function ClearLink({ href, onClear }) {
  const clear = (/** @type {any} */ event) => {
    event.target.closest('form').reset()
    onClear?.()
  }
  return html`<a class="button" href=${href} onClick=${clear}>${t('filter.clear')}</a>`
}
