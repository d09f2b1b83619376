// Guides an operator through the repair of a branch whose rollback found dirty rows.
import { commandsFor } from '../model/repair.js'
import { t } from '../texts/text.js'
import { Copy, Name } from './basic.js'
import { html } from './html.js'

/**
 * @import { BranchDetail, TransactionDetail } from '../../../../tc-core/operator/operator.ts'
 * @import { Wanted } from './action-dialog.js'
 */

/** @param {{ of: TransactionDetail, branch: BranchDetail, onAct: (wanted: Wanted) => void }} props */
export function RepairGuide({ of, branch, onAct }) {
  const { images, isEncoded, undoLog, current, missing, forget } = commandsFor(of.xid, branch)
  const { xid } = of
  return html`<section class="guide">
    <h2>${t('repair.title')}</h2>
    <p>${t('repair.what')} <${Name} text=${branch.resource} whole mono /></p>
    <ol>
      <li>
        <p>${t('repair.undoLog')} ${isEncoded && t('repair.encoded')}</p>
        ${
          images === ''
            ? html`<${Command} text=${undoLog} />`
            : html`<${Command} text=${images} />
              <details class="data"><summary>${t('repair.stored')}</summary><${Command} text=${undoLog} /></details>`
        }
      </li>
      <li>
        <p>${t('repair.current')} ${missing > 0 && t('repair.moreRows', { count: missing })}</p>
        ${current !== '' && html`<${Command} text=${current} />`}
      </li>
      <li>
        <p>${t('repair.choose')}</p>
        <div class="choices">
          <div>
            <h3>${t('repair.undo')}</h3>
            <p>${t('repair.undoHow')}</p>
          </div>
          <div>
            <h3>${t('repair.keep')}</h3>
            <p>${t('repair.keepHow')}</p>
            <${Command} text=${forget} />
          </div>
        </div>
      </li>
      <li>
        <p>${t('repair.confirm')}</p>
        <button type="button" class="main" onClick=${() => onAct({ action: 'retry', xid })}>${t('action.retry')}</button>
        <p>${t('repair.noRm')}</p>
        <button type="button" onClick=${() => onAct({ action: 'mark', xid, branch: branch.id, outcome: 'rolled-back' })}>
          ${t('action.mark')}
        </button>
      </li>
    </ol>
  </section>`
}

/** @param {{ text: string }} props */
function Command({ text }) {
  return html`<div class="command"><pre tabindex="0"><code>${text}</code></pre><${Copy} text=${text} label=${t('copy.command')} /></div>`
}
