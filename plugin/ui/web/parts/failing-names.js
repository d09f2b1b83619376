// The transaction names whose recent transactions have mostly rolled back, each with its counts and its most frequent
// cause.
import { useData } from '../server/live.js'
import { link } from '../state/route.js'
import { count, duration } from '../texts/format.js'
import { fromServer } from '../texts/server-text.js'
import { rich, t, visible } from '../texts/text.js'
import { Name } from './basic.js'
import { html } from './html.js'
import { labelOf } from './rollback-causes.js'

/**
 * @import { FailingNames as Answer } from '../../../admin/traces/views.ts'
 * @import { Problem } from '../../../problems/list.ts'
 */

/** @returns {import('../server/live.js').Live<Answer>} */
export function useFailingNames() {
  return useData('api/v1/rollbacks', { every: 10_000 })
}

/** @param {{ of: import('../server/live.js').Live<Answer>, problems: readonly Problem[] }} props */
export function FailingNames({ of: { data, error }, problems }) {
  // The page already says that the server is unreachable.
  if (error) return error.code !== 0 && html`<${Uncounted} reasons=${[fromServer(error.message)]} />`
  if (!data) return null
  const more = data.matches - data.items.length
  const warned = problems.map(({ code, values }) => code === 'rollbacks' && Object(values).name)
  return html`
    ${data.items.filter(({ name }) => !warned.includes(name)).map((one) => html`<${FailingName} key=${one.name} of=${one} />`)}
    ${more > 0 && html`<p>${t('failing.more', { count: more })}</p>`}
    ${data.reasons.length > 0 && html`<${Uncounted} reasons=${data.reasons} />`}
  `
}

/** @param {{ reasons: readonly string[] }} props */
function Uncounted({ reasons }) {
  return html`<p class="quiet">${t('failing.incomplete', { reasons: visible(reasons.join('; ')) })}</p>`
}

/** @param {{ of: Answer['items'][number] }} props */
function FailingName({ of: { name, count: total, rolledBack, ms, causes } }) {
  const [cause] = causes.items
  const title = rich('failing.title', { name: html`<bdi>${visible(name)}</bdi>` })
  const why =
    cause &&
    rich(causes.sampled ? 'failing.sampledCause' : 'failing.cause', {
      number: count(cause.count),
      examined: count(causes.examined),
      cause: html`<${Name} text=${labelOf(cause)} whole />`
    })
  return html`<p class="failing">
    <a href=${link('traces', { name, exact: 'true' })}>${title}</a>${' '}
    ${t('failing.counts', { number: count(rolledBack), total: count(total), span: duration(ms) })} ${why}
  </p>`
}
