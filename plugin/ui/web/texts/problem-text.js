// A problem in the user's language. The server sends it in English, and as a code with values.
import { language } from '../state/state.js'
import { atLeast } from './format.js'
import { ADVICE_ZH, PROBLEMS_ZH } from './problems-zh.js'
import { fromServer, listFromServer } from './server-text.js'
import { named, t } from './text.js'

const MAX_SUBJECTS = 3
/** There is only one of each, and the name of the problem already says it. */
const SOLE = ['coordinator', 'store']

/**
 * @param {import('../../../problems/list.ts').Problem} problem
 * @returns {{ title: string, detail: string, advice: string }}
 */
export function wordsOf(problem) {
  const { code, subjects, count, hasMore = false } = problem
  if (language.value === 'en' || !Object.hasOwn(PROBLEMS_ZH, code)) return problem
  const [detail, advice] = PROBLEMS_ZH[/** @type {keyof typeof PROBLEMS_ZH} */ (code)]
  const values = /** @type {Record<string, unknown> | undefined} */ (problem.values)
  const names = /** @type {(keyof typeof ADVICE_ZH)[]} */ (String(values?.advice).split(' '))
  const unnamed = count - Math.min(subjects.length, MAX_SUBJECTS)
  const more = unnamed > 0 ? ` ${t('problem.more', { number: atLeast(unnamed, hasMore) })}` : ''
  const about = `${listFromServer(subjects.slice(0, MAX_SUBJECTS))}${more}`
  const place = values?.countedAt ? t('problem.countedAt', values) : ''
  return {
    title: SOLE.includes(subjects.join()) ? named('alert', code) : `${named('alert', code)}：${about}`,
    detail: values ? filled(detail, values) + place : problem.detail,
    advice: names.every((name) => Object.hasOwn(ADVICE_ZH, name))
      ? names.map((name) => ADVICE_ZH[name]).join('')
      : advice
  }
}

/**
 * A part in square brackets is left out if its value is missing, empty or zero.
 * @param {string} template
 * @param {Record<string, unknown>} values
 */
function filled(template, values) {
  return template
    .replace(/\[([^\]]*\{(\w+)\}[^\]]*)\]/g, (_, part, name) => (values[name] ? part : ''))
    .replace(/\{(\w+)\}/g, (_, name) => textOf(name, String(values[name] ?? '')))
}

/**
 * @param {string} name
 * @param {string} value
 */
function textOf(name, value) {
  if (name === 'reason' || name === 'example') return fromServer(value) || '–'
  if (name === 'resource') return named('capacity', value)
  return name === 'status' ? named('status', value) : value || '–'
}
