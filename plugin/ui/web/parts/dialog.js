// A dialog: the browser keeps the focus inside, and gives it back at the end. Only `onClose` closes it.
import { useEffect, useId, useRef } from 'preact/hooks'
import { t } from '../texts/text.js'
import { html } from './html.js'

/**
 * @param {{ title: unknown, onClose: () => void, onSubmit?: () => void, children?: unknown, buttons?: unknown,
 *   close?: string, onEscape?: () => void, isBusy?: boolean }} props isBusy: a change is under way, whose result the
 * user would miss if the dialog closed
 */
export function Dialog(props) {
  const { title, onClose, onSubmit, children, buttons, close = t('cancel'), onEscape = onClose, isBusy = false } = props
  const id = useId()
  const element = useRef(/** @type {HTMLDialogElement | null} */ (null))
  useEffect(() => {
    const dialog = element.current
    dialog?.showModal()
    return () => dialog?.close()
  }, [])
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault()
    onSubmit?.()
  }
  const cancel = (/** @type {Event} */ event) => {
    event.preventDefault()
    if (!isBusy) onEscape()
  }
  // Browsers close a dialog at the second Escape in a row, whatever `cancel` has said.
  const reopen = () => element.current?.isConnected && element.current.showModal()
  return html`<dialog ref=${element} aria-labelledby=${id} onCancel=${cancel} onClose=${reopen}>
    <form onSubmit=${submit}>
      <h2 id=${id}>${title}</h2>
      <div class="dialog-body">${children}</div>
      <div class="buttons">
        <button type="button" disabled=${isBusy} onClick=${onClose}>${close}</button>
        ${buttons}
      </div>
    </form>
  </dialog>`
}
