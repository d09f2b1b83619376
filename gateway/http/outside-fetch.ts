// `fetch` for services outside the cluster, and `fetch` that avoids the proxy of Node.js.
import type { buildConnector } from 'undici'
import { isInNoProxy } from '../../tc-core/base/proxy.ts'

export type Fetch = (url: string, init?: RequestInit) => Promise<Response>

/** With HTTP/2, a request that times out leaves its connection open, and later ones would use the dead connection. */
export const ONLY_HTTP1 = { allowH2: false }

let direct: Promise<Fetch> | undefined

/** Node's `fetch` uses the proxy by itself, but does not understand every entry of NO_PROXY, such as a network. */
export const outsideFetch: Fetch = async (url, init) => {
  if (!isInNoProxy(new URL(url))) return fetch(url, init)
  direct ??= fetchOver()
  const response = await (await direct)(url, init)
  // Callers recognize a response by Node's own class.
  return Object.defineProperty(new Response(response.body, response), 'url', { value: response.url })
}

/** Never uses a proxy. undici is loaded only when needed; Node's own fetch takes no other way to connect. */
export async function fetchOver(connect?: buildConnector.connector): Promise<Fetch> {
  const { Agent, fetch } = await import('undici')
  const dispatcher = new Agent({ ...ONLY_HTTP1, connect })
  return ((url: string, init: object) => fetch(url, { ...init, dispatcher })) as unknown as Fetch
}

/** Like `fetchOver`, with TLS options that are asked for at each connection. If that throws, the request fails. */
export async function fetchOverTls(optionsOf: () => buildConnector.BuildOptions): Promise<Fetch> {
  const { buildConnector } = await import('undici')
  return fetchOver((target, then) => {
    try {
      buildConnector({ ...ONLY_HTTP1, ...optionsOf() })(target, then)
    } catch (error) {
      then(error as Error, null)
    }
  })
}
