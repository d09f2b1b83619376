// Splits the URLs of stores, registries and Java servers. The class URL cannot: they name several hosts, and people
// paste passwords into them without encoding.
import { isIPv6 } from 'node:net'
import { type Address, percentDecoded } from './address.ts'
import { mayBeCutInLogin } from './secrets.ts'

export interface UrlParts {
  /** Such as `redis` or `java:db`. Empty if the text is no URL. */
  readonly scheme: string
  /** Decoded. The password is undefined if the login has no colon. */
  readonly login: { readonly user: string; readonly password: string | undefined } | undefined
  readonly hosts: string
  /** Without its first slash. Undefined if there is no slash. */
  readonly path: string | undefined
  readonly query: string
}

/** Tells an `@` in a parameter from the end of a password such as `a@b?c=d`. */
export interface UrlForm {
  /** The known parameters. Without this list, any parameter may follow the name of a database. */
  readonly parameters?: readonly string[]
  /** Takes unknown parameters for a part of the password. Stores must, because released versions do. */
  readonly prefersPassword?: true
}

const CUT_IN_LOGIN = 'its first address is not HOST:PORT. If it has a password with a #, put the URL in quotes'
const AMBIGUOUS =
  'it is unclear where its password ends, or a parameter is unknown. In a password, write @ as %40, / as %2F and ? as %3F'
const AFTER_LOGIN = /^([^@/?]*)(?:\/([^@?]*))?(?:\?(.*))?$/s
const SERVER = /^(?:\[([\da-f:.]+)\]|([^:=#[\]\s]+))(?::(\d{1,5}))?$/i

/** Returns a text that says what is wrong if the login cannot be found. That text quotes nothing. */
export function splitUrl(url: string, { parameters, prefersPassword }: UrlForm): UrlParts | string {
  const [, scheme = '', text = ''] = /^(\w+(?::\w+)?):\/\/(.*)$/s.exec(url) ?? []
  // The standard ends a login before the first / or ?. If that gives no valid URL, a later @ must end it.
  const standardEnd = text.split(/[/?]/)[0]!.lastIndexOf('@')
  const signs = Array.from(text.matchAll(/@/g), ({ index }) => index)
  // If no list tells parameters from a password, the longest login is the likeliest.
  const ends = [standardEnd, ...(parameters ? signs : signs.reverse())]
  const readings = ends.flatMap((end) => readingOf(scheme, text, end) ?? [])
  const hasPlace = ({ path }: UrlParts) => parameters !== undefined || /^[^/]+$/.test(path ?? '')
  const isKnown = ({ query }: UrlParts) =>
    [...new URLSearchParams(query).keys()].every((name) => parameters?.includes(name) ?? true)
  const possible = readings.filter(({ query }) => !query.includes('@') || /^\w+=/.test(query))
  const parts = [...possible, ...readings].find((one) => hasPlace(one) && isKnown(one))
  if (parts && (prefersPassword || parts === possible[0])) return parts
  // The caller would quote what it refuses, which may be a part of the password.
  return possible.some(({ query }) => query.includes('@')) ? AMBIGUOUS : (possible[0] ?? CUT_IN_LOGIN)
}

/** @param end the place of the `@` that ends the login, or -1 */
function readingOf(scheme: string, text: string, end: number): UrlParts | undefined {
  const [, hosts, path, query = ''] = AFTER_LOGIN.exec(text.slice(end + 1)) ?? []
  if (hosts === undefined) return undefined
  // Java writes IPv6 addresses without brackets.
  const isBareIPv6 = isIPv6(hosts.split(',')[0]!.replace(/:\d+$/, ''))
  if (end < 0 && !isBareIPv6 && mayBeCutInLogin(`${scheme}://${hosts}`)) return undefined
  const [, user = '', password] = /^([^:]*)(?::(.*))?$/s.exec(text.slice(0, end))!
  const login = end < 0 ? undefined : { user: percentDecoded(user), password: password && percentDecoded(password) }
  return { scheme, login, hosts, path, query }
}

/** Reads `HOST`, `HOST:PORT` or `[IPV6]:PORT`. Returns null if the text is none of them. */
export function parseServer(text: string, defaultPort: number): Address | null {
  const [, v6, name, port = defaultPort] = SERVER.exec(text) ?? []
  const host = v6 ?? name
  return host !== undefined && Number(port) >= 1 && Number(port) <= 65_535 ? { host, port: Number(port) } : null
}
