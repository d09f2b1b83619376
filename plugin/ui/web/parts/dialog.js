// A dialog: the browser keeps the focus inside, closes it with Escape, and gives the focus back.
import { useEffect, useId, useRef } from 'preact/hooks'
import { t } from '../texts/text.js'
import { html } from './html.js'

/**
 * @param {{ title: unknown, onClose: () => void, onSubmit?: () => void, children?: unknown, buttons?: unknown,
 *   close?: string }} props
 */
export function Dialog({ title, onClose, onSubmit, children, buttons, close = t('cancel') }) {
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
    onClose()
  }
  return html`<dialog ref=${element} aria-labelledby=${id} onCancel=${cancel}>
    <form onSubmit=${submit}>
      <h2 id=${id}>${title}</h2>
      <div class="dialog-body">${children}</div>
      <div class="buttons">
        <button type="button" onClick=${onClose}>${close}</button>
        ${buttons}
      </div>
    </form>
  </dialog>`
}
