// How the time of a transaction divides among those that it waits for.
import { exact, figure, percent } from '../model/traces.js'
import { t } from '../texts/text.js'
import { Name } from './basic.js'
import { html } from './html.js'

/** @import { Share } from '../../../admin/traces/views.ts' */

const MAX_RMS = 5

/** @param {readonly Share[]} shares */
const sumOf = (shares) => shares.reduce((sum, { ms }) => sum + ms, 0)

/** @param {{ of: readonly Share[], inline?: boolean }} props */
export function TimeShares({ of, inline = false }) {
  const total = sumOf(of) || 1
  const rest = new Set(of.filter(({ kind }) => kind === 'rm').slice(MAX_RMS))
  const shown = of.filter((share) => !rest.has(share))
  if (rest.size > 0)
    shown.push({ kind: 'rm', resource: t('traces.otherRms', { count: rest.size }), ms: sumOf([...rest]) })
  return html`<ul class=${inline ? 'shares inline' : 'shares'}>
    ${shown.map(
      ({ kind, resource, ms }) => html`<li key=${kind + resource} data-kind=${kind}>
        <span class="who">${kind === 'rm' ? html`<span class="mode">RM</span><${Name} text=${resource} />` : t(`timeKind.${kind}`)}</span>
        <span class="meter"><i style=${{ width: percent(inline ? 1 : ms / total) }}></i></span>
        <b>${exact(ms)}</b>
        <span class="quiet">${figure((ms / total) * 100, 0)} %</span>
      </li>`
    )}
  </ul>`
}
