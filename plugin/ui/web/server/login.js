// Logins: whether the server wants one, and how to get in and out.
import { signal } from '@preact/signals'
import { settings } from './settings.js'

/**
 * @typedef {'password' | 'oidc'} WayIn
 * @typedef {'viewer' | 'operator' | 'admin'} Role
 */

/** Set when the server refuses to answer without a login. */
export const loginWanted = signal(/** @type {readonly WayIn[] | null} */ (null))

/** @type {readonly Role[]} */
const ROLES = ['viewer', 'operator', 'admin']

/**
 * Without logins, everybody may do everything. The server checks it in any case; this only decides what is shown.
 * @param {Role} role
 */
export function may(role) {
  const { user } = settings.value
  return user === null || ROLES.indexOf(user.role) >= ROLES.indexOf(role)
}

/** The server only takes a cookie together with this header, which pages of others cannot send. */
export const PAGE_HEADERS = { 'x-seata-page': '1' }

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
    headers: { ...PAGE_HEADERS, 'x-seata-path': base || '/', ...(body && { 'content-type': 'application/json' }) },
    ...(body && { body: JSON.stringify(body) })
  })
}

/**
 * Everything on the page is read again afterwards.
 * @param {string} username
 * @param {string} password
 * @returns {Promise<{ status: number, wait: number }>} the status 200 if it has worked. wait: how long nothing more is
 * accepted (s)
 */
export async function logIn(username, password) {
  const { status, headers } = await ask('POST', 'session', { username, password })
  return { status, wait: Number(headers.get('retry-after')) }
}

export async function logOut() {
  await ask('DELETE', 'session')
  location.reload()
}

/** Leads to the provider, which sends the browser back. False if that is not possible. */
export async function logInElsewhere() {
  const base = new URL('..', document.baseURI).href.replace(/\/$/, '')
  const response = await ask('POST', 'oidc', { base })
  if (!response.ok) return false
  location.assign((await response.json()).url)
  return true
}
