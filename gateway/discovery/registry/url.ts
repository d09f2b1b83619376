// Parses the URLs of registries. Error messages quote nothing that could be part of a password.
import { type Address, formatAddress } from '../../../tc-core/base/address.ts'
import { KINDS, type Kind } from './kinds.ts'
import type { RegistryUrl } from './registry.ts'

const FORM = /^([a-z\d]+):\/\/(?:([^?]*)@)?([^@/?#]+)(?:\/([^?#]*))?(?:\?([^#]*))?$/i
const SERVER = /^(?:\[([\da-f:.]+)\]|([^:[\]\s]+))(?::(\d{1,5}))?$/i

/** Returns the registries of a URL: usually one, or one for each server if they are separate. Throws an error that says what is wrong. */
export function parseRegistryUrl(text: string): RegistryUrl[] {
  const name = /^([a-z\d]+):/i.exec(text)?.[1]?.toLowerCase() ?? ''
  const kind = Object.hasOwn(KINDS, name) ? KINDS[name]! : undefined
  if (!kind) throw new Error(`a URL has to begin with ${list(Object.keys(KINDS).map((known) => `${known}://`))}`)
  const refuse = (why: string) => new Error(`the URL of ${name} ${why}`)
  const [, , login, hosts, path = kind.path ?? '', query = ''] = FORM.exec(text) ?? []
  if (hosts === undefined) {
    throw refuse(`must have the form ${formOf(name, kind)}, with other characters percent-encoded`)
  }
  const servers = hosts.split(',').map((host) => serverOf(host, kind.port))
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

/** Without what may be secret and what is default. The rest tells registrations at the same servers apart. */
function shownOf(
  standard: Kind,
  { kind, path, options }: Pick<RegistryUrl, 'kind' | 'path' | 'options'>,
  servers: readonly Address[]
): string {
  const given = Object.entries(options).filter(([name, value]) => name !== 'token' && value !== standard.options[name])
  const query = given.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join('&')
  const hosts = servers.map(formatAddress)
  return `${kind}://${hosts}${path === (standard.path ?? '') ? '' : `/${path}`}${query && `?${query}`}`
}

function serverOf(text: string, standardPort: number): Address | null {
  const [, v6, name, port = standardPort] = SERVER.exec(text) ?? []
  const host = v6 ?? name
  return host !== undefined && Number(port) >= 1 && Number(port) <= 65535 ? { host, port: Number(port) } : null
}

type Refuse = (why: string) => Error

function optionsOf(query: string, kind: Kind, refuse: Refuse): Record<string, string> {
  const known: Readonly<Record<string, string>> = { ...kind.options, tls: 'false' }
  // A plus is a plus: tokens contain it, and no option contains a space.
  const given = Object.fromEntries(new URLSearchParams(query.replaceAll('+', '%2B')))
  for (const name of Object.keys(given)) {
    if (!Object.hasOwn(known, name)) throw refuse(`has an unknown option; it can have ${list(Object.keys(known))}`)
  }
  // An empty option is one that was left open: the default applies.
  const options = { ...known, ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== '')) }
  if (!['true', 'false'].includes(options.tls!)) throw refuse('must have true or false as tls')
  return options
}

function loginOf(text: string | undefined, kind: Kind, refuse: Refuse): Pick<RegistryUrl, 'username' | 'password'> {
  if (text === undefined) return { username: '', password: '' }
  if (!kind.login) throw refuse('cannot have a user')
  const colon = text.indexOf(':')
  if (colon < (kind.login === 'user' ? 1 : 0) || colon === text.length - 1) {
    throw refuse(`must have ${kind.login === 'user' ? 'USER:PASSWORD' : ':PASSWORD or USER:PASSWORD'} before the @`)
  }
  try {
    const [username = '', password = ''] = [text.slice(0, colon), text.slice(colon + 1)].map(decodeURIComponent)
    return { username, password }
  } catch {
    throw refuse('has a user or password with a % that is not percent-encoded') // the decoder's message may quote it
  }
}

function formOf(name: string, { port, path, login, servers }: Kind): string {
  const before = login ? '[USER:PASSWORD@]' : ''
  const more = servers === 'one' ? '' : `,HOST:${port},…`
  return `${name}://${before}HOST:${port}${more}${path ? `/${path}` : ''}?cluster=default`
}

function list(words: readonly string[]): string {
  return words.length < 2 ? words.join() : `${words.slice(0, -1).join(', ')} or ${words.at(-1)}`
}
