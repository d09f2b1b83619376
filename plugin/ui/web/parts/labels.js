// The labels of a transaction. Each links to a search for all transactions that have it.
import { searchLink } from '../state/route.js'
import { t } from '../texts/text.js'
import { Name } from './basic.js'
import { html } from './html.js'

/** @typedef {Pick<import('../../../../tc-core/operator/operator.ts').TransactionSummary, 'labels'>} Labelled */

/** @param {Labelled} of */
export const labelTexts = ({ labels = {} }) => Object.entries(labels).map(([name, value]) => `${name}=${value}`)

/** @param {{ of: Labelled, isPlain?: boolean }} props isPlain: no links, because they would leave a dialog */
export function Labels({ of, isPlain = false }) {
  return html`<span class="labels">
    ${labelTexts(of).map((text) => {
      const name = html`<${Name} key=${text} text=${text} whole />`
      return isPlain ? name : html`<a key=${text} href=${searchLink(text)}>${name}</a>`
    })}
  </span>`
}

/** The labels as an entry in a list of facts. @param {{ of: Labelled }} props */
export function LabelsFact({ of }) {
  return of.labels ? html`<div><dt>${t('column.labels')}</dt><dd><${Labels} of=${of} /></dd></div>` : null
}
