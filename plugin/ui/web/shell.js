// What surrounds every page: navigation, language and theme.
import { useEffect, useErrorBoundary, useRef, useState } from 'preact/hooks'
import { ApplicationsPage } from './pages/applications.js'
import { ClusterPage } from './pages/cluster.js'
import { EventsPage } from './pages/events.js'
import { LocksPage } from './pages/locks.js'
import { OverviewPage } from './pages/overview.js'
import { SearchPage } from './pages/search.js'
import { TracePage } from './pages/trace.js'
import { TracesPage } from './pages/traces.js'
import { TransactionPage } from './pages/transaction.js'
import { TransactionsPage } from './pages/transactions.js'
import { Notice } from './parts/basic.js'
import { html, valueTo } from './parts/html.js'
import { LoginForm } from './parts/login-form.js'
import { LoginNotice } from './parts/login-notice.js'
import { Outage } from './parts/outage.js'
import { SearchBox } from './parts/search-box.js'
import { loginWanted, logOut } from './server/login.js'
import { settings } from './server/settings.js'
import { scrollToPlace } from './state/place.js'
import { link, route } from './state/route.js'
import { chooseLanguage, chooseTheme, language, theme } from './state/state.js'
import { t, visible } from './texts/text.js'

const PAGES = /** @type {const} */ ({
  overview: OverviewPage,
  transactions: TransactionsPage,
  traces: TracesPage,
  locks: LocksPage,
  applications: ApplicationsPage,
  cluster: ClusterPage,
  events: EventsPage,
  search: SearchPage
})

/** @typedef {keyof typeof PAGES} PageName */

/** The pages that have a link in the navigation. The search has its box instead. */
const NAMES = /** @type {PageName[]} */ (Object.keys(PAGES)).filter((name) => name !== 'search')

/** @param {string} name */
const isPage = (name) => Object.hasOwn(PAGES, name)

export function Shell() {
  const { page, id } = route.value
  const main = useRef(/** @type {HTMLElement | null} */ (null))
  const title = id !== '' ? visible(id) : isPage(page) ? t(`page.${/** @type {PageName} */ (page)}`) : t('page.none')
  const [isStillIn, setStillIn] = useState(false)
  const isFirst = useRef(true)
  useEffect(() => {
    document.title = `${title} · fastify-seata`
  }, [title])
  // Move the focus to the new page, so that screen readers start there, as after a real navigation.
  useEffect(() => {
    if (!isFirst.current) {
      // Leave the focus in the search box, where the user may want to correct the text.
      if (!document.activeElement?.closest('.search')) main.current?.focus({ preventScroll: true })
      scrollToPlace()
    }
    isFirst.current = false
  }, [page, id])
  return html`
    <a class="skip" href="#main" onClick=${(/** @type {Event} */ event) => {
      event.preventDefault()
      main.current?.focus()
    }}>${t('skip')}</a>
    <${Header} page=${page} onLogOut=${() => logOut().then((isOut) => setStillIn(!isOut))} />
    ${isStillIn && loginWanted.value === null && html`<p class="outage" role="alert">${t('logout.failed')}</p>`}
    ${loginWanted.value === null && html`<${Outage} page=${page} />`}
    <main id="main" ref=${main} tabindex="-1" aria-label=${title}>
      ${loginWanted.value === null ? html`<${LoginNotice} /><${Content} key=${`${page}/${id}`} page=${page} id=${id} />` : html`<${LoginForm} />`}
    </main>
    <footer class="quiet small-text">${t('independent')}</footer>
  `
}

/**
 * Shows the page inside an error boundary. After an upgrade, the server may answer in a way that a page of the earlier
 * version does not understand.
 * @param {{ page: string, id: string }} props
 */
function Content({ page, id }) {
  const [problem] = useErrorBoundary((error) => console.error(error))
  if (problem) {
    return html`<${Notice} tone="bad">
      ${t('error.page')} <button type="button" class="small" onClick=${() => location.reload()}>${t('reload')}</button>
    <//>`
  }
  if (page === 'transactions' && id !== '') return html`<${TransactionPage} xid=${id} />`
  if (page === 'traces' && id !== '') return html`<${TracePage} xid=${id} />`
  if (isPage(page)) return html`<${PAGES[/** @type {PageName} */ (page)]} />`
  return html`<h1>${t('page.none')}</h1><p><a href=${link('overview')}>${t('page.overview')}</a></p>`
}

/** @param {{ page: string, onLogOut: () => void }} props */
function Header({ page, onLogOut }) {
  return html`<header>
    <a class="brand" href=${link('overview')}><span class="logo" aria-hidden="true">fs</span> fastify-seata</a>
    <nav aria-label=${t('navigation')}>
      ${NAMES.map(
        (name) =>
          html`<a key=${name} href=${link(name)} aria-current=${name === page ? 'page' : undefined}>${t(`page.${name}`)}</a>`
      )}
    </nav>
    ${loginWanted.value === null && html`<${SearchBox} />`}
    <div class="settings">
      <${User} onLogOut=${onLogOut} />
      <select
        aria-label=${t('theme')}
        value=${theme.value}
        onChange=${valueTo(chooseTheme)}
      >
        <option value="auto">${t('theme.auto')}</option>
        <option value="light">${t('theme.light')}</option>
        <option value="dark">${t('theme.dark')}</option>
      </select>
      <select
        aria-label="Language / 语言"
        value=${language.value}
        onChange=${valueTo(chooseLanguage)}
      >
        <option value="en" lang="en">English</option>
        <option value="zh" lang="zh-CN">中文</option>
      </select>
    </div>
  </header>`
}

/** @param {{ onLogOut: () => void }} props */
function User({ onLogOut }) {
  const { user } = settings.value
  // There is no user without logins, and a proxy that signs requests has no name.
  if (!user?.name || loginWanted.value !== null) return null
  const name = visible(user.name)
  return html`<span class="user" title=${`${name}: ${t(`role.${user.role}`)}`}>${name}</span>
    <button type="button" class="small" onClick=${onLogOut}>${t('logout')}</button>`
}
