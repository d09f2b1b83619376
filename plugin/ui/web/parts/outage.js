// Shows an outage and the hold above every page. A page may not notice one itself: it may read its data rarely, or ask only the
// gateway, which still answers.
import { useData } from '../server/live.js'
import { link } from '../state/route.js'
import { wordsOf } from '../texts/problem-text.js'
import { stopped, t, visible } from '../texts/text.js'
import { html } from './html.js'

/** The problems with which the coordinator cannot serve all transactions. */
const OUTAGES = ['store-outage', 'no-nodes', 'no-leader', 'upstream']

/** The Overview lists all problems itself, and the page Cluster all outages. @param {{ page: string }} props */
export function Outage({ page }) {
  const { data, error } = /** @type {ReturnType<typeof import('./problems.js').useProblems>} */ (
    useData(page === 'overview' ? null : 'api/v1/problems')
  )
  if (page === 'overview') return null
  if (error !== null) return html`<p class="outage silent" role="alert">${t('outage.silent')}</p>`
  const outage =
    page !== 'cluster' && data?.items.find(({ code, severity }) => OUTAGES.includes(code) && severity === 'critical')
  const hold = data?.items.find(({ code }) => code === 'hold')
  if (!outage && !hold) return null
  /** @type {(problem: import('../../../problems/list.ts').Problem, more: string) => unknown} */
  const said = (problem, more) =>
    html`<a href=${link('overview')}>${stopped(visible(wordsOf(problem).title))}</a> ${more} `
  return html`<p class="outage" role="alert">
    ${outage && said(outage, t('outage.partial'))}${hold && said(hold, t('outage.hold'))}
  </p>`
}
