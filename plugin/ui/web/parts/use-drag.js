// Selects a part of an element's width by dragging.
import { useState } from 'preact/hooks'
import { percent } from '../model/traces.js'
import { html } from './html.js'

/** A shorter drag counts as a click (px). */
const MIN_DISTANCE = 6

/**
 * @param {(from: number, to: number) => void} onSelect gets shares of the width
 * @returns `start` handles the pointerdown of the element, and `selection` shows the part
 */
export function useDrag(onSelect) {
  const [part, setPart] = useState(/** @type {[number, number] | null} */ (null))
  const start = (/** @type {PointerEvent} */ down) => {
    if (down.button !== 0) return
    const { left, width } = /** @type {Element} */ (down.currentTarget).getBoundingClientRect()
    const share = (/** @type {number} */ x) => Math.min(1, Math.max(0, (x - left) / width))
    /** @type {(event: PointerEvent) => [number, number] | null} */
    const partAt = ({ clientX: x }) =>
      Math.abs(x - down.clientX) < MIN_DISTANCE
        ? null
        : [share(Math.min(x, down.clientX)), share(Math.max(x, down.clientX))]
    const listening = new AbortController()
    const { signal } = listening
    const end = (/** @type {PointerEvent} */ event) => {
      listening.abort()
      setPart(null)
      const chosen = event.type === 'pointerup' && partAt(event)
      if (!chosen) return
      // Swallow the click that the browser sends after the drag.
      addEventListener('click', ignore, { capture: true, once: true })
      setTimeout(() => removeEventListener('click', ignore, true))
      onSelect(...chosen)
    }
    addEventListener('pointermove', (event) => setPart(partAt(event)), { signal })
    addEventListener('pointerup', end, { signal })
    addEventListener('pointercancel', end, { signal })
  }
  return {
    start,
    selection:
      part && html`<i class="selection" style=${{ left: percent(part[0]), width: percent(part[1] - part[0]) }}></i>`
  }
}

/** @param {Event} event */
function ignore(event) {
  event.stopPropagation()
  event.preventDefault()
}
