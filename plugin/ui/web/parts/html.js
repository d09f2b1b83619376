// The tag for HTML templates. Their values become text or properties, never markup.
import { html } from 'htm/preact'

export { html }

/**
 * Handles the events of a field: gives its value to `set`.
 * @param {(value: any) => void} set
 */
export const valueTo = (set) => (/** @type {any} */ event) => set(event.target.value)
