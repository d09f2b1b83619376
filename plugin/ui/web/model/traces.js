// What the pages of traces have in common: addresses, durations, ticks and names.
import { link } from '../state/route.js'
import { language } from '../state/state.js'
import { CAUSES_ZH } from '../texts/causes-zh.js'
import { duration } from '../texts/format.js'
import { t, visible } from '../texts/text.js'

/** @param {string} xid */
export const waterfallLink = (xid) => link(`traces/${encodeURIComponent(xid)}`)

/** See `transactionPath`. @param {string} xid */
export const tracePath = (xid) => `api/v1/traces/${encodeURIComponent(xid).replaceAll('%3A', ':')}`

/**
 * The dashboard with some filters changed. Its lists begin at their first pages again, and with all causes, because the
 * chosen one may not occur any more.
 * @param {URLSearchParams} query
 * @param {Record<string, string | number>} changes
 */
export const filtered = (query, changes) =>
  link('traces', { ...Object.fromEntries(query), skip: '', after: '', cause: '', ...changes })

const FORMATS = [0, 1, 2, 3].map((digits) => new Intl.NumberFormat('en', { maximumFractionDigits: digits }))

/**
 * Formats a number with about three significant digits, but never rounds away digits before the point.
 * @param {number} value
 */
export const figure = (value, digits = value < 1 ? 2 : value < 100 ? 1 : 0) => FORMATS[digits]?.format(value) ?? ''

/**
 * Formats a duration with fractions of a millisecond, because spans are often that short.
 * @param {number | null} ms
 */
export function exact(ms) {
  if (ms === null) return t('lost.unknown')
  return ms < 60_000 ? t('unit.ms', { n: figure(ms) }) : duration(ms)
}

/** The classes of a transaction's dot. @param {{ state?: string } & import('./marks.js').Marked} trace */
export const dotOf = ({ state, givenUp, unconfirmed }) =>
  `dot ${givenUp ? 'given-up' : unconfirmed ? 'unconfirmed' : state}`

/** Formats a share as a CSS percentage. @param {number} share */
export const percent = (share) => `${(share * 100).toFixed(3)}%`

/**
 * Chooses round values between `from` and `to` for the ticks of an axis.
 * @param {number} from
 * @param {number} to
 * @param {number} most
 * @param {readonly number[]} [steps] preferred distances, the smallest first
 */
export function ticksOf(from, to, most, steps = []) {
  const least = (to - from) / most
  if (!(least > 0)) return []
  const unit = 10 ** Math.floor(Math.log10(least))
  const step = [...steps, unit, 2 * unit, 5 * unit].find((one) => one >= least) ?? 10 * unit
  const first = Math.ceil(from / step)
  return Array.from({ length: Math.ceil(to / step) - first }, (_, i) => (first + i) * step)
}

/** @param {import('../../../admin/traces/views.ts').Cause} cause */
export function causeText({ code, text, values }) {
  const parts = [Reflect.get(values, 'first'), code, Reflect.get(values, 'last')]
    .filter(Boolean)
    .map((one) => Reflect.get(CAUSES_ZH, String(one)))
  const known = language.value === 'zh' && parts.every(Boolean) && parts.join('。')
  return visible(known ? known.replace(/\{(\w+)\}/g, (_, name) => Reflect.get(values, name) || '?') : text)
}
