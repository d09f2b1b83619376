// Decides which proxy a request to an outside service uses. node:http, `fetch` and gRPC each read NO_PROXY in another
// way, so it is read here for all.
import http, { type AgentOptions } from 'node:http'
import https from 'node:https'
import { BlockList, isIP } from 'node:net'

type Variables = Readonly<Record<string, string | undefined>>

/**
 * The proxy variables; undefined unless Node.js was told to use a proxy: by NODE_USE_ENV_PROXY, `--use-env-proxy` or
 * `http.setGlobalProxyFromEnv()`. In node:http, Node.js applies them only to the global agents.
 */
export function proxyVariables(): Variables | undefined {
  const agents = [https.globalAgent, http.globalAgent] as { options?: AgentOptions }[]
  return agents.map(({ options }) => options?.proxyEnv).find(Boolean)
}

function read(env: Variables | undefined, name: string): string {
  return env?.[name] || env?.[name.toUpperCase()] || ''
}

/** The URL of the proxy; empty if the request goes directly. */
export function proxyFor(url: URL, env = proxyVariables()): string {
  return isInNoProxy(url, env) ? '' : read(env, url.protocol === 'https:' ? 'https_proxy' : 'http_proxy')
}

/** The options with which an agent of node:http sends all its requests through this proxy. */
export function throughProxy(proxy: string): AgentOptions {
  return { proxyEnv: { http_proxy: proxy, https_proxy: proxy } }
}

export function isInNoProxy({ protocol, hostname, port }: URL, env = proxyVariables()): boolean {
  const host = withoutBrackets(hostname)
  const ownPort = port || (protocol === 'https:' ? '443' : '80')
  const entries = read(env, 'no_proxy').match(/[^\s,]+/g) ?? []
  return entries.some((entry) => {
    const [, name = entry, onlyPort = ownPort] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
    if (onlyPort !== ownPort) return false
    if (name === '*') return true
    if (isIP(host)) return hasAddress(withoutBrackets(name), host)
    return `.${host}`.endsWith(name.toLowerCase().replace(/^(\*?\.)?/, '.'))
  })
}

/** @param entry an address, a network such as `10.0.0.0/8`, or a range such as `10.0.0.1-10.0.0.9` */
function hasAddress(entry: string, address: string): boolean {
  const [first = '', last = first] = entry.split(/[/-]/)
  if (!isIP(first)) return false
  const list = new BlockList()
  try {
    if (entry.includes('/')) list.addSubnet(first, Number.parseInt(last, 10), familyOf(first))
    else list.addRange(first, last, familyOf(first))
  } catch {
    // Other programs ignore a malformed entry too.
    return false
  }
  return list.check(address, familyOf(address))
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 6 ? 'ipv6' : 'ipv4'
}

export function withoutBrackets(host: string): string {
  return host.replace(/[[\]]/g, '')
}
