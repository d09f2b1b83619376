// The transactions that were refused a row. Several are folded into a count.
import { atLeast, count } from '../texts/format.js'
import { rich, t } from '../texts/text.js'
import { Age, Xid } from './basic.js'
import { html } from './html.js'

/** @import { LockDetail } from '../../../../tc-core/operator/operator.ts' */

/** The most waiting transactions that the server remembers for a row. */
const MAX_WAITING = 10

/** @param {{ of: LockDetail }} props */
export function Waiting({ of: { waiting, refusals = 0 } }) {
  const [last] = waiting
  if (!last)
    return html`<span class="quiet">${refusals > 0 ? t('locks.gaveUp', { count: refusals, number: count(refusals) }) : '–'}</span>`
  const list = html`<ul class="waiting">
    ${waiting.map(({ xid, at, count: times }) => html`<li key=${xid}><${Xid} xid=${xid} /> ${refused(times, at)}</li>`)}
  </ul>`
  if (waiting.length === 1) return list
  const times = Math.max(
    refusals,
    waiting.reduce((sum, one) => sum + one.count, 0)
  )
  const number = `${waiting.length}${waiting.length < MAX_WAITING ? '' : '+'}`
  return html`<details class="data">
    <summary>${t('transactions.count', { count: waiting.length, number })} · ${refused(times, last.at, waiting.length >= MAX_WAITING && refusals < times)}</summary>
    ${list}
  </details>`
}

/**
 * @param {number} times
 * @param {number} at
 */
function refused(times, at, isCut = false) {
  return html`<span class="quiet">${rich('locks.refused', { count: times, number: atLeast(times, isCut), time: html`<${Age} at=${at} />` })}</span>`
}
