// The login, in place of a page.
import { useState } from 'preact/hooks'
import { logIn, logInElsewhere, loginWanted, reasonIn } from '../server/login.js'
import { go, link, route } from '../state/route.js'
import { fromServer } from '../texts/server-text.js'
import { t, visible } from '../texts/text.js'
import { Notice } from './basic.js'
import { html } from './html.js'
import { LoginNotice } from './login-notice.js'

/** @param {Response} answer */
async function problemIn(answer) {
  if (answer.ok) return ''
  if (answer.status === 429) return t('login.wait', { seconds: Number(answer.headers.get('retry-after')) })
  if (answer.status === 503) return `${t('login.later')} ${visible(fromServer(await reasonIn(answer)))}`
  return t(answer.status === 401 ? 'login.wrong' : 'login.failed')
}

export function LoginForm() {
  const ways = loginWanted.value ?? []
  const [busy, setBusy] = useState(false)
  const [problem, setProblem] = useState('')
  /** @param {() => Promise<string>} work resolves with the problem */
  const run = async (work) => {
    setBusy(true)
    setProblem('')
    if (route.value.query.has('login')) go(link('overview'), { replace: true })
    setProblem(await work().catch(() => t('error.offline')))
    setBusy(false)
  }
  const submit = (/** @type {any} */ event) => {
    event.preventDefault()
    const { username, password } = event.target.elements
    run(async () => {
      const answer = await logIn(username.value, password.value)
      if (answer.ok) location.reload()
      return problemIn(answer)
    })
  }
  const goElsewhere = () => run(() => logInElsewhere().then(problemIn))
  return html`<section class="login">
    <h1>${t('login')}</h1>
    <${LoginNotice} />
    ${problem !== '' && html`<${Notice} tone="bad">${problem}<//>`}
    ${ways.includes('link') && html`<p>${t('login.command')}</p><pre>fastify-seata console</pre>`}
    ${
      ways.includes('password') &&
      html`<form onSubmit=${submit}>
        <label class="field">
          ${t('login.user')}
          <input name="username" required autofocus autocomplete="username" autocapitalize="none" spellcheck=${false} />
        </label>
        <label class="field">
          ${t('login.password')}
          <input name="password" type="password" required autocomplete="current-password" />
        </label>
        <button type="submit" class="main" disabled=${busy}>${t('login')}</button>
      </form>`
    }
    ${
      ways.includes('oidc') &&
      html`<button type="button" class=${ways.length === 1 ? 'main' : ''} disabled=${busy} onClick=${goElsewhere}>
        ${t('login.elsewhere')}
      </button>`
    }
  </section>`
}
