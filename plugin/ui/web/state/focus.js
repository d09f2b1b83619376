// Keeps the keyboard's focus when new data moves, replaces or removes its element. Browsers would drop it to the body.

const CONTROLS = 'a[href], button, input, select, summary, [tabindex]'

/** What a control has in common with the one that replaces it. @param {Element} element */
const identityOf = (element) =>
  `${element.tagName} ${element.getAttribute('href') ?? element.getAttribute('name') ?? element.getAttribute('aria-label')}`

export function keepFocus() {
  /** The focused element, and its ancestors. @type {HTMLElement[]} */
  let path = []
  addEventListener('focusin', (event) => {
    path = /** @type {HTMLElement[]} */ (event.composedPath().filter((one) => one instanceof Element))
  })
  // A removal also sends this event, but the observer has given the focus back before the timer runs.
  addEventListener('focusout', () =>
    setTimeout(() => {
      if (document.activeElement === document.body) path = []
    })
  )
  new MutationObserver(() => {
    const [lost] = path
    const around = path.find(({ isConnected }) => isConnected)
    if (!lost || !around || document.activeElement !== document.body) return
    const twins = [...around.querySelectorAll(CONTROLS)].filter((one) => identityOf(one) === identityOf(lost))
    // A different button could act on something else, so without an exact twin, the focus goes to the surrounding
    // element.
    const twin =
      lost.tagName === 'BUTTON'
        ? twins.find((one) => twins.length === 1 && one.textContent === lost.textContent)
        : twins[0]
    const next = /** @type {HTMLElement} */ (around === lost ? lost : (twin ?? around))
    if (next === document.body) return
    if (!next.matches(CONTROLS)) next.tabIndex = -1
    next.focus({ preventScroll: true })
  }).observe(document.body, { childList: true, subtree: true })
}
