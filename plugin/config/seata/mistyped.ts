// Names the lines that set nothing because their key is unknown, without quoting a secret that has slipped into a key.
import type { Entry } from '../files/config-file.ts'
import { PATTERNS, patternOf } from './patterns.ts'
import type { Note } from './row.ts'
import { flatten, nameOf } from './settings.ts'

/** Whether Seata's server has such a key, or we cannot tell. */
export function exists(key: string): boolean {
  const pattern = patternOf(key)
  return pattern !== undefined && (!pattern.key.includes('*') || (pattern.row.has?.(nameOf(key)) ?? true))
}

/** If the separator is missing or wrong, the value is a part of the key. So a key is cut where a secret may begin. */
export function shownKey(key: string): string {
  const start = /^.*?(password|secret|token|key(?![a-z])|[^\w."/[\]-])/is.exec(key)?.[0] ?? key
  return start === key || /^[.\-_]?(key|validity\w*|file)$/i.test(key.slice(start.length)) ? key : `${start}…`
}

const isBlock = (key: string): boolean =>
  /^seata$/i.test(key) || PATTERNS.some((pattern) => nameOf(pattern.key).startsWith(`${nameOf(key)}.`))

/**
 * Turns a mistyped line of YAML into a key without a value, so that it gets the same warning. If the only line of a
 * block lacks a plain colon and space, as `mode=db` below `store:` does, YAML takes it for the value of the block.
 */
function asWritten([key, text]: [string, string]): [key: string, text: string] {
  return !exists(key) && isBlock(key) && /^[\w.-]+[^\w.-]/.test(text) ? [`${key}.${text}`, ''] : [key, text]
}

/** A known key without a value clears its setting, but any other one is a mistake, such as a missing separator. */
export function valuelessNotes(entries: readonly Entry[], file: string): Note[] {
  return flatten(entries)
    .map(asWritten)
    .filter(([key, text]) => text === '' && !exists(key) && !isBlock(key))
    .map(([key]) => {
      // A line that does not begin like a key may be the rest of a password.
      const name = isBlock(key.split('.')[0]!) ? shownKey(key) : `a line that begins with ${key.slice(0, 1)}`
      return { level: 'warn', text: `${name} in ${file} has no value and is no known setting, so it is ignored` }
    })
}
