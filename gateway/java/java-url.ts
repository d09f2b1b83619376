// Reads the URL of an upstream of Java servers: `java:raft://a:8091,b:8091?groups=orders,payments`.

import { type Address, formatAddress, parseAddress, percentDecoded } from '../../tc-core/base/address.ts'
import { withoutLogin } from '../../tc-core/base/secrets.ts'
import { splitUrl } from '../../tc-core/base/url.ts'

/** How Seata's own servers store their sessions, and so which of them can serve a transaction. */
const JAVA_MODES = ['file', 'raft', 'db', 'redis'] as const
export type JavaMode = (typeof JAVA_MODES)[number]

/** Whether the servers work with sessions in their own memory, and not with those in a shared store. */
export function keepsInMemory(mode: JavaMode): boolean {
  return mode === 'file' || mode === 'raft'
}

export interface JavaUrl {
  readonly mode: JavaMode
  readonly servers: readonly Address[]
  /** The transaction groups that belong to these servers. Empty: all that belong to no other upstream. */
  readonly groups: readonly string[]
  /** `host:port` in the XIDs of these servers, as far as it differs from their addresses. */
  readonly xids: readonly string[]
  /** User and password of the servers' console, which lists open transactions; empty if it needs none. */
  readonly user: string
  readonly password: string
  /** The port of the servers' HTTP side; 0: as Seata's servers have it by default. */
  readonly http: number
}

const JAVA_URL_FORM = `java:MODE://HOST:PORT,HOST:PORT with MODE ${JAVA_MODES.join(', ')}, and optionally ?groups=NAME,NAME`

/** Returns a text that says what is wrong if the URL is invalid. */
export function parseJavaUrl(url: string): JavaUrl | string {
  const parts = splitUrl(url, { parameters: PARAMETERS })
  if (typeof parts === 'string') return `is invalid: ${parts}`
  const { scheme, login, hosts, path, query } = parts
  const known = JAVA_MODES.find((name) => `java:${name}` === scheme.toLowerCase())
  const shown = JSON.stringify(withoutLogin(url))
  if (!known || path || hosts.includes('#')) return `is ${shown}, but must be ${JAVA_URL_FORM}`
  const servers = hosts.split(',').map((text) => parseAddress(text.trim()))
  if (!servers.every((server) => server !== null && server.port > 0))
    return `has an invalid address in ${shown}: use HOST:PORT of each server`
  if (known === 'file' && servers.length > 1)
    return `names several servers in ${shown}: servers in file mode do not know each other's locks, so each one needs a URL with its own groups`
  const parameters = query.split('&').filter((part) => part !== '')
  const unknown = parameters.map((part) => part.split('=')[0]!).find((name) => !PARAMETERS.includes(name))
  if (unknown !== undefined) return `has the parameter ${unknown} in ${shown}, but only ${PARAMETERS.join(', ')} exist`
  const http = Number(listOf(parameters, 'http')[0] ?? 0)
  if (!Number.isInteger(http) || http < 0 || http > 65535) return `has an invalid port in ${shown}: http=PORT`
  return {
    mode: known,
    servers: servers as Address[],
    groups: listOf(parameters, 'groups'),
    xids: listOf(parameters, 'xids'),
    user: login?.user ?? '',
    password: login?.password ?? '',
    http
  }
}

const PARAMETERS = ['groups', 'xids', 'http']

/** The values of a parameter. They are separated by commas or spaces, so a comma in a name is written as %2C. */
function listOf(parameters: readonly string[], name: string): string[] {
  const lists = parameters.filter((part) => part.startsWith(`${name}=`))
  const values = lists.flatMap((part) => part.slice(name.length + 1).split(/[\s,]+/))
  return values.filter((value) => value !== '').map(percentDecoded)
}

/** What is wrong with several upstreams together: each transaction group and each server must belong to exactly one. */
export function overlapsOf(urls: readonly JavaUrl[]): string[] {
  const servers = urls.flatMap(({ servers }) => servers.map(formatAddress))
  const groups = urls.flatMap(({ groups }) => (groups.length > 0 ? groups : ['']))
  return [
    ...repeated(servers).map((server) => `names the server ${server} more than once`),
    ...repeated(groups).map((group) =>
      group === ''
        ? 'names several upstreams without ?groups=, but only one of them can serve all other transaction groups'
        : `gives the transaction group ${group} to several upstreams`
    )
  ]
}

function repeated(names: readonly string[]): string[] {
  return [...new Set(names.filter((name, i) => names.indexOf(name) !== i))]
}

/** The URL without its login and parameters. This is the upstream's name, in messages and in the record of moves. */
export function nameOf({ mode, servers }: Pick<JavaUrl, 'mode' | 'servers'>): string {
  return `java:${mode}://${servers.map(formatAddress).join(',')}`
}
