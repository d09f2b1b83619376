// What all pages share: language, theme and the clock.
import { effect, signal } from '@preact/signals'

/** @typedef {'en' | 'zh'} Language */
/** @typedef {'auto' | 'light' | 'dark'} Theme */

/**
 * Preferences in `localStorage`. That storage may be switched off, and the pages work without it. It is reached through
 * `window`, because tests load this file in Node.js, whose own `localStorage` prints a warning.
 */
export const saved = {
  /** @param {string} key */
  get(key) {
    try {
      return window.localStorage.getItem(`seata.${key}`)
    } catch {
      return null
    }
  },
  /**
   * @param {string} key
   * @param {string} value
   */
  set(key, value) {
    try {
      window.localStorage.setItem(`seata.${key}`, value)
    } catch {}
  }
}

/** @returns {Language} */
function firstLanguage() {
  const chosen = saved.get('language') ?? globalThis.navigator?.language ?? 'en'
  return chosen.startsWith('zh') ? 'zh' : 'en'
}

export const language = signal(firstLanguage())
export const theme = signal(/** @type {Theme} */ (saved.get('theme') ?? 'auto'))

/** Whether the system prefers a dark theme, which the theme `auto` follows. */
export const isSystemDark = signal(false)

/**
 * The server's clock minus ours (ms). Clocks of laptops are often wrong, and all times on the pages are those of the
 * server.
 */
let skew = 0
/** The `date` header has whole seconds, so smaller differences are ignored (ms). */
const MIN_SKEW = 3_000

/** @param {string | null} header `date` of an answer */
export function noteServerTime(header) {
  const found = Date.parse(header ?? '') - Date.now()
  if (!Number.isNaN(found)) skew = Math.abs(found) < MIN_SKEW ? 0 : found
}

export const serverTime = () => Date.now() + skew

/** Unix ms, once a second, for everything that says how long ago something was. */
export const now = signal(serverTime())

export function watchSettings() {
  setInterval(() => {
    if (!document.hidden) now.value = serverTime()
  }, 1_000)
  const system = matchMedia('(prefers-color-scheme: dark)')
  isSystemDark.value = system.matches
  system.addEventListener('change', ({ matches }) => {
    isSystemDark.value = matches
  })
  effect(() => {
    document.documentElement.lang = language.value === 'zh' ? 'zh-CN' : 'en'
    document.documentElement.dataset.theme = theme.value
  })
}

/** @param {Language} value */
export function chooseLanguage(value) {
  saved.set('language', value)
  language.value = value
}

/** @param {Theme} value */
export function chooseTheme(value) {
  saved.set('theme', value)
  theme.value = value
}
