// Parses the URLs of registries. Error messages quote nothing that could be part of a password.
import { type Address, formatAddress } from '../../../tc-core/base/address.ts'
import { parseServer, splitUrl, type UrlParts } from '../../../tc-core/base/url.ts'
import { KINDS, type Kind } from './kinds.ts'
import type { RegistryUrl } from './registry.ts'

/** Options that are not shown: one is a secret, and the other does not tell registrations apart. */
const HIDDEN = ['token', 'fallbackPath']

/**
 * Returns the registries of a URL: usually one, or one for each server if they are separate. Throws an error that says
 * what is wrong.
 */
export function parseRegistryUrl(text: string): RegistryUrl[] {
  const name = /^([a-z\d]+):/i.exec(text)?.[1]?.toLowerCase() ?? ''
  const kind = Object.hasOwn(KINDS, name) ? KINDS[name]! : undefined
  if (!kind) throw new Error(`a URL has to begin with ${list(Object.keys(KINDS).map((known) => `${known}://`))}`)
  const refuse = (why: string) => new Error(`the URL of ${name} ${why}`)
  const parts = splitUrl(text, { parameters: [...Object.keys(kind.options), 'tls'] })
  if (typeof parts === 'string') throw refuse(`is invalid: ${parts}`)
  const { scheme, login, hosts, path = kind.path ?? '', query } = parts
  if (scheme.toLowerCase() !== name || hosts === '' || `${hosts}${path}${query}`.includes('#')) {
    throw refuse(`must have the form ${formOf(name, kind)}, with other characters percent-encoded`)
  }
  const servers = hosts.split(',').map((host) => parseServer(host, kind.port))
  if (!servers.every((server) => server !== null)) throw refuse('has a server that is not HOST:PORT')
  if (kind.servers === 'one' && servers.length > 1) throw refuse('can have only one server')
  const { tls, ...options } = optionsOf(query, kind, refuse)
  const common = {
    kind: name,
    ...loginOf(login, kind, refuse),
    tls: tls === 'true',
    path: path.replace(/^\/+|\/+$/g, ''),
    options
  }
  const wrong = kind.check?.(common.path, options)
  if (wrong) throw refuse(wrong)
  const registry = (some: readonly Address[]) => ({ ...common, servers: some, shown: shownOf(kind, common, some) })
  return kind.servers === 'separate' ? servers.map((server) => registry([server])) : [registry(servers)]
}

/** The URL to show, without secrets and defaults. The rest tells registrations at the same servers apart. */
function shownOf(
  standard: Kind,
  { kind, path, options }: Pick<RegistryUrl, 'kind' | 'path' | 'options'>,
  servers: readonly Address[]
): string {
  const given = Object.entries(options).filter(
    ([name, value]) => !HIDDEN.includes(name) && value !== standard.options[name]
  )
  const query = given.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join('&')
  const hosts = servers.map(formatAddress)
  return `${kind}://${hosts}${path === (standard.path ?? '') ? '' : `/${path}`}${query && `?${query}`}`
}

type Refuse = (why: string) => Error

function optionsOf(query: string, kind: Kind, refuse: Refuse): Record<string, string> {
  const known: Readonly<Record<string, string>> = { ...kind.options, tls: 'false' }
  // A plus is a plus: tokens contain it, and no option contains a space.
  const given = Object.fromEntries(new URLSearchParams(query.replaceAll('+', '%2B')))
  for (const name of Object.keys(given)) {
    if (!Object.hasOwn(known, name)) throw refuse(`has an unknown option; it can have ${list(Object.keys(known))}`)
  }
  // An option with an empty value counts as not given, so its default applies.
  const options = { ...known, ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== '')) }
  if (!['true', 'false'].includes(options.tls!)) throw refuse('must have true or false as tls')
  return options
}

function loginOf(login: UrlParts['login'], kind: Kind, refuse: Refuse): Pick<RegistryUrl, 'username' | 'password'> {
  if (!login) return { username: '', password: '' }
  if (!kind.login) throw refuse('cannot have a user')
  if (!login.password || (kind.login === 'user' && login.user === '')) {
    throw refuse(`must have ${kind.login === 'user' ? 'USER:PASSWORD' : ':PASSWORD or USER:PASSWORD'} before the @`)
  }
  return { username: login.user, password: login.password }
}

function formOf(name: string, { port, path, login, servers }: Kind): string {
  const before = login ? '[USER:PASSWORD@]' : ''
  const more = servers === 'one' ? '' : `,HOST:${port},…`
  return `${name}://${before}HOST:${port}${more}${path ? `/${path}` : ''}?cluster=default`
}

function list(words: readonly string[]): string {
  return words.length < 2 ? words.join() : `${words.slice(0, -1).join(', ')} or ${words.at(-1)}`
}
