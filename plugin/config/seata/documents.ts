// Separates our own options from settings of Seata's server in the documents of a file.

import { invalid } from '../../system/invalid.ts'
import type { Entry } from '../files/config-file.ts'
import { isUndecoded, NOT_DECODED } from '../files/text.ts'
import { OPTIONS } from '../options/options.ts'
import { sameName } from '../options/values.ts'
import { nearest } from '../spelling.ts'
import { isKnown } from './patterns.ts'
import { flatten } from './settings.ts'

export function isSeatas(document: readonly Entry[]): boolean {
  return flatten(document).some(
    ([key, text]) => text !== '' && (/^seata\./i.test(key) || (key.includes('.') && isKnown(key)))
  )
}

/** Extracts our own options from an entry. They may be at the top level, or below `seata`. */
export function ownOf([key, value]: Entry): Entry[] {
  if (isBlock(value)) return key.toLowerCase() === 'seata' ? Object.entries(value).flatMap(ownOf) : []
  const name = key.replace(/^seata\./i, '')
  return OPTIONS.some((option) => sameName(option.key, name)) ? [[name, value]] : []
}

export function othersOf(entry: Entry): Entry[] {
  const [key, value] = entry
  if (isBlock(value) && key.toLowerCase() === 'seata') {
    return [[key, Object.fromEntries(Object.entries(value).flatMap(othersOf))]]
  }
  return ownOf(entry).length > 0 ? [] : [entry]
}

export function isBlock(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Maps the entries by the keys of our options, however the words of the written keys are joined. */
export function byOptionKey(entries: readonly Entry[], file: string): Map<string, unknown> {
  const given = new Map<string, unknown>()
  for (const [written, value] of entries) {
    const key = OPTIONS.find((option) => sameName(option.key, written))?.key ?? written
    // Do not quote such a key: it may be the rest of a secret that contains a comma or a line break.
    if (/^=*$/.test(String(value ?? '')) && !nearest(written, OPTIONS))
      throw invalid(
        `the file ${file} has an unknown key without a value: put a value with special characters in quotes, and on one line, and check that the file's extension names its format`
      )
    if (given.has(key)) throw invalid(`${key} is in the file ${file} twice`)
    // A folder with a file for each setting has no parser that would have checked this.
    if (isUndecoded(String(value))) throw invalid(`${key} in ${file} ${NOT_DECODED}`)
    given.set(key, value)
  }
  return given
}
