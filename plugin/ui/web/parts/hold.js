// On the Overview of a coordinator that is on hold: what is left to settle, and the dialog that ends the hold.
import { useState } from 'preact/hooks'
import { post } from '../server/http.js'
import { may } from '../server/login.js'
import { link } from '../state/route.js'
import { count, fullTime } from '../texts/format.js'
import { t } from '../texts/text.js'
import { Notice } from './basic.js'
import { Dialog } from './dialog.js'
import { html, valueTo } from './html.js'
import { useName } from './use-name.js'
import { useRequest } from './use-request.js'

/** @import { HoldOverview } from '../../../../tc-core/operator/operator.ts' */

/** @param {{ of: HoldOverview | undefined, onEnded: () => void }} props */
export function Hold({ of, onEnded }) {
  const [isAsked, setAsked] = useState(false)
  if (!of) return null
  const { undecided } = of
  return html`<section>
    <h2>${t('hold')}</h2>
    <p>
      ${
        undecided > 0
          ? html`<a href=${link('transactions', { stage: 'open' })}>${t('hold.undecided', { count: undecided, number: count(undecided) })}</a>`
          : t('hold.settled')
      }
    </p>
    ${
      may('operator') &&
      html`<div class="actions">
        <button type="button" disabled=${undecided > 0} onClick=${() => setAsked(true)}>${t('hold.end')}</button>
      </div>`
    }
    ${isAsked && html`<${EndDialog} of=${of} onClose=${() => setAsked(false)} onEnded=${onEnded} />`}
  </section>`
}

/** @param {{ of: HoldOverview, onClose: () => void, onEnded: () => void }} props */
function EndDialog({ of: { since, decided }, onClose, onEnded }) {
  const { busy, error, ask } = useRequest()
  const { by, field, keep } = useName()
  const [reason, setReason] = useState('')
  const [isRefused, setRefused] = useState(false)
  const isReady = !busy && by !== '' && reason.trim() !== ''
  const end = () =>
    isReady &&
    ask(async () => {
      keep()
      const { refused } = await post('api/v1/end-hold', { by, reason: reason.trim() }, { good: [409] })
      if (refused) return setRefused(true)
      onClose()
      onEnded()
    }, true)
  return html`<${Dialog}
    title=${t('action.end-hold')}
    onClose=${onClose}
    onSubmit=${end}
    isBusy=${busy}
    buttons=${html`<button type="submit" class="danger" disabled=${!isReady}>${t('action.end-hold')}</button>`}
  >
    <p>${t('hold.about', { count: decided, number: count(decided) })}</p>
    <${Notice} tone="warn">${since === null ? t('hold.lost') : t('hold.later', { time: fullTime(since) })}<//>
    ${(isRefused || error !== '') && html`<${Notice} tone="bad">${error || t('hold.refused')}<//>`}
    <div class="fields">
      ${field}
      <label class="field">${t('act.reason')} <input required maxlength="500" value=${reason} onInput=${valueTo(setReason)} /></label>
    </div>
  <//>`
}
