// What has gone wrong with a login or a logout. It shows above every page, because an earlier login may still work.
import { linkTrouble, loginWanted } from '../server/login.js'
import { settings } from '../server/settings.js'
import { route } from '../state/route.js'
import { fromServer } from '../texts/server-text.js'
import { t, visible } from '../texts/text.js'
import { Notice } from './basic.js'
import { html } from './html.js'

/** The reasons why a login at the provider or with a link can fail, as the URL names them. */
const PROBLEMS = /** @type {const} */ (['no-role', 'late', 'failed', 'link'])

export function LoginNotice() {
  if (linkTrouble.value !== null) {
    const reason = visible(fromServer(linkTrouble.value)) || t('error.offline')
    return html`<${Notice} tone="warn">${t('login.linkWaits')} ${reason}<//>`
  }
  const named = route.value.query.get('login')
  if (named === 'missed') return html`<${Notice} tone="warn">${t('logout.missed')}<//>`
  const problem = PROBLEMS.find((one) => one === named)
  if (problem === undefined) return null
  const name = loginWanted.value === null && settings.value.user?.name
  return html`<${Notice} tone="bad">${t(`login.${problem}`)} ${name && t('login.still', { name: visible(name) })}<//>`
}
