// The problems that the server has found, each with what to do.
import { useData } from '../server/live.js'
import { link, transactionLink } from '../state/route.js'
import { wordsOf } from '../texts/problem-text.js'
import { t, visible } from '../texts/text.js'
import { Age, withXids, Xid } from './basic.js'
import { html } from './html.js'

/** @import { Problem } from '../../../problems/list.ts' */

/** @returns {import('../server/live.js').Live<{ items: Problem[] }>} */
export function useProblems() {
  return useData('api/v1/problems', { every: 3_000 })
}

/** @param {{ of: readonly Problem[], until: number }} props */
export function Problems({ of, until }) {
  if (of.length === 0) return null
  return html`<section>
    <h2>${t('overview.problems')}</h2>
    <ul class="problems">
      ${of.map((problem, i) => {
        const { code, severity, subjects, since } = problem
        const { title, detail, advice } = wordsOf(problem)
        const href = linkOf(problem)
        return html`<li key=${`${code} ${i}`} class=${severity === 'critical' ? 'bad' : 'warn'}>
          ${since && html`<span class="since small-text">${t('problem.alert')} <${Age} at=${since} until=${until} /></span>`}
          ${href === null ? html`<strong>${visible(title)}</strong>` : html`<a href=${href}>${visible(title)}</a>`} <bdi>${withXids(detail)}</bdi>
          ${href === null && subjects.map((xid) => html` <${Xid} key=${xid} xid=${xid} />`)}
          <div class="small-text">${withCode(visible(advice))}</div>
        </li>`
      })}
    </ul>
  </section>`
}

/**
 * A link to exactly what the problem is about. Null for transactions that no filter selects, which get a link each.
 * @param {Problem} problem
 */
function linkOf({ page, count, subjects: [first = ''], hasMore, problem }) {
  if (page !== 'transactions') return link(page)
  if (count === 1 && !(hasMore && problem)) return transactionLink(first)
  return problem ? link(page, { problem }) : null
}

/** @param {string} text has commands between backticks */
function withCode(text) {
  return text.split('`').map((part, i) => (i % 2 === 0 ? part : html`<code>${part}</code>`))
}
