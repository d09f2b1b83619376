// Logins: whether the server wants one, and how to get in and out.
import { signal } from '@preact/signals'
import { link, parseRoute, route } from '../state/route.js'
import { settings } from './settings.js'

/**
 * @typedef {'password' | 'oidc' | 'link'} WayIn
 * @typedef {'viewer' | 'operator' | 'admin'} Role
 */

/** Set when the server refuses to answer without a login. */
export const loginWanted = signal(/** @type {readonly WayIn[] | null} */ (null))

/** Why the server cannot check the link in the address yet: its words, or none if it does not answer. */
export const linkTrouble = signal(/** @type {string | null} */ (null))
const LINK_AGAIN_MS = 2_000

/** @type {readonly Role[]} */
const ROLES = ['viewer', 'operator', 'admin']

/**
 * Whether the user has this role. Without logins, everybody has every role. This only decides what is shown, because
 * the server checks the role in any case.
 * @param {Role} role
 */
export function may(role) {
  const { user } = settings.value
  return user === null || ROLES.indexOf(user.role) >= ROLES.indexOf(role)
}

/** The server accepts a cookie for a change only together with this header, which pages of other sites cannot send. */
export const PAGE_HEADERS = { 'x-seata-page': '1' }

/** A lost connection causes no error by itself. The server answers within 10 s, if only with a failure. */
export const REQUEST_TIMEOUT_MS = 20_000

/**
 * @param {'POST' | 'DELETE'} method
 * @param {string} path
 * @param {object} [body]
 */
function ask(method, path, body) {
  // The cookie is limited to this path, which the server does not know behind a proxy.
  const base = new URL('..', document.baseURI).pathname.slice(0, -1)
  return fetch(`../api/v1/auth/${path}`, {
    method,
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    headers: { ...PAGE_HEADERS, 'x-seata-path': base || '/', ...(body && { 'content-type': 'application/json' }) },
    ...(body && { body: JSON.stringify(body) })
  })
}

/**
 * Logs in with a password. The caller reloads the page afterwards.
 * @param {string} username
 * @param {string} password
 */
export const logIn = (username, password) => ask('POST', 'session', { username, password })

/**
 * Why the server has not done it, in its words; empty if it has not said.
 * @param {Response | null} answer
 * @returns {Promise<string>}
 */
export const reasonIn = async (answer) => String((await answer?.json().catch(() => null))?.error ?? '')

/**
 * Logs in with the ticket in a link of `fastify-seata console`, and takes the ticket out of the address. Waits for a
 * server that is not ready.
 * @returns {Promise<void>}
 */
export async function followLoginLink() {
  const ticket = parseRoute(location.hash).query.get('ticket')
  if (ticket === null) return void (linkTrouble.value = null)
  const answer = await ask('POST', 'link', { ticket }).catch(() => null)
  if (answer === null || answer.status >= 500) {
    linkTrouble.value = await reasonIn(answer)
    await new Promise((resolve) => setTimeout(resolve, LINK_AGAIN_MS))
    return followLoginLink()
  }
  history.replaceState(null, '', link('overview', { login: answer.ok ? '' : 'link' }))
  location.reload()
}

/** Resolves with false if the server has not confirmed it. Only the server can delete the cookie. */
export async function logOut() {
  // This event makes the page close its streams, which the server would otherwise cut off. If the logout fails, the
  // page goes on by polling.
  document.dispatchEvent(new Event('logout'))
  const response = await ask('DELETE', 'session').catch(() => null)
  // 401 means that the session has ended already.
  if (response === null || !(response.ok || response.status === 401)) return false
  const missed = (await response.json().catch(() => null))?.missed
  if (missed || route.value.query.has('login'))
    history.replaceState(null, '', link('overview', { login: missed && 'missed' }))
  location.reload()
  return true
}

/** Redirects to the OpenID Connect provider, which sends the browser back. */
export async function logInElsewhere() {
  const base = new URL('..', document.baseURI).href.replace(/\/$/, '')
  const response = await ask('POST', 'oidc', { base })
  if (response.ok) location.assign((await response.json()).url)
  return response
}
