// Translates the server's English sentences into the user's language. The English texts `server.…` repeat these
// sentences, and serve as the patterns that recognize them.
import { language } from '../state/state.js'
import { en } from './en.js'
import { t } from './text.js'

/** @import { TextKey } from './text.js' */

const HOLE = /\\\{(\w+)\\\}/g

const SENTENCES = Object.entries(en)
  .filter(([key]) => key.startsWith('server.'))
  .map(([key, text]) => {
    const pattern = text
      .replace(/[.{}()?]/g, '\\$&')
      .replace(HOLE, (_, name) => `(?<${name}>.*${name === 'rest' ? '' : '?'})`)
    return { key: /** @type {TextKey} */ (key), pattern: new RegExp(`^${pattern}$`, 's') }
  })

/**
 * Translates a sentence of the server. An unknown sentence stays as it is.
 * @param {string} text
 * @returns {string}
 */
export function fromServer(text) {
  if (language.value === 'en') return text
  for (const { key, pattern } of SENTENCES) {
    const groups = pattern.exec(text)?.groups
    if (groups) return t(key, groups.rest === undefined ? groups : { ...groups, rest: fromServer(groups.rest) })
    if (pattern.test(text)) return t(key)
  }
  return text
}

/** @param {readonly string[]} subjects the subjects of an alert, such as `fragment 3` */
export function listFromServer(subjects) {
  return subjects.map(fromServer).join(', ')
}
