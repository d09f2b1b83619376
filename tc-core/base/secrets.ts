// Secrets as people write them, and texts that must not show them.

import { unescape as decoded } from 'node:querystring'
import { storePattern } from './store-kinds.ts'

const FOLDER = new RegExp(`^${storePattern('folder')}$`, 's')

/** A function is for a secret that is known only later. */
export type Secret = string | (() => string)

export const secretOf = (secret: Secret) => (typeof secret === 'string' ? secret : secret())

/**
 * A secret without what files and variables add by accident: white space, a byte order mark, and quotes that no shell
 * has removed.
 */
export function bareSecret(secret: string): string {
  return secret.trim().replace(/^(["'])(.*)\1$/s, '$2')
}

/**
 * The forms in which another program may have the same secret, the given one first. A Kubernetes secret made from a
 * file ends with a line break, which a shell removes; `docker run --env-file` keeps quotes, which Compose removes. A
 * secret is accepted in all these forms. It is never changed for signing, because earlier versions accept only the
 * exact one.
 */
export function spellingsOf(secret: string): string[] {
  const bare = bareSecret(secret)
  if (bare === '') return [secret]
  return [...new Set([secret, bare, `${bare}\n`, `${bare}\r\n`, `${bare}\r`, `"${bare}"`, `'${bare}'`])]
}

/**
 * Whether a URL has no `@`, and begins with something that is rather USER:PASSWORD than HOST:PORT. A `#` in a password
 * may have begun a comment.
 */
export function mayBeCutInLogin(url: string): boolean {
  return !url.includes('@') && /^\W*(\w+:){1,2}\/\/(:|[^:[/?,;\s]+:(?!\d+([/?,;\s]|$)))/.test(url)
}

/** A URL without its login and its secret parameters, for logs and messages. The URL may be malformed. */
export function withoutLogin(url: string): string {
  // The path of a folder may contain an `@`.
  if (FOLDER.test(url)) return url
  if (mayBeCutInLogin(url)) return url.replace(/\/\/.*/s, '//…')
  const hasScheme = /^\W*(\w+:){1,2}\/\//.test(url)
  const shown = url.replace(/((?:^|[?&;,\s])\w*(?:pass|password|passwd|pwd|secret|token|auth)=).*/is, '$1…')
  return hasScheme ? shown.replace(/\/\/.*@/s, '//') : shown.replace(/^[^:]*:.*@/s, '…@')
}

/** A text of another program without the secrets that were sent to it, which it may quote as they are or encoded. */
export function redacted(text: string, secrets: readonly string[]): string {
  const forms = secrets.flatMap((secret) => [
    secret,
    new URLSearchParams({ '': secret }).toString().slice(1),
    encodeURIComponent(secret.toWellFormed()),
    JSON.stringify(secret).slice(1, -1)
  ])
  // The longest first, because one secret may contain another.
  const sorted = forms.filter((form) => form !== '').sort((a, b) => b.length - a.length)
  return sorted.reduce((rest, form) => rest.replaceAll(form, '…'), text)
}

/** Short texts and the words of the services' paths are no tokens. Hiding them would garble a message. */
export const mayBeToken = (text: string): boolean =>
  !/^(.{0,5}|alerts|webhook|services|cgi-bin|open-apis|traces)$/.test(text)

/** Receivers and proxies may quote the request. A token may be in the login, the path or the query. */
export function secretsOf({ username, password, pathname, search }: URL): string[] {
  const basic = username || password ? Buffer.from(decoded(`${username}:${password}`)).toString('base64') : ''
  const parameters = search.slice(1).split('&')
  const parts = [username, ...pathname.split('/'), ...parameters.map((one) => one.slice(one.indexOf('=') + 1))]
  const written = [password, ...parameters, ...parts.filter(mayBeToken)]
  return [basic, ...written, ...written.map((part) => decoded(part))]
}
