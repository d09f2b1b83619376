// HTTP requests to other processes of the cluster. They are encrypted if this process has a certificate, also if the
// URL says `http`: other processes only know the address, and whether a port takes encrypted connections may change
// while the cluster runs. A proxy is for services outside the cluster, so its processes never use one to reach each
// other.

import type { buildConnector } from 'undici'
import { formatAddress } from '../../tc-core/base/address.ts'
import { type HttpAnswer, type HttpRequest, httpRequest } from '../../tc-core/base/http-client.ts'
import { isInNoProxy, proxyVariables } from '../../tc-core/base/proxy.ts'
import { untraced, untracedHeaders } from '../../tc-core/base/untraced.ts'
import { openTelemetry } from '../../tc-core/telemetry/tracing.ts'
import { type Fetch, fetchOver, ONLY_HTTP1 } from './outside-fetch.ts'

export type Connect = buildConnector.connector

/**
 * Global, because a process has one certificate. Several plugins in one process each add theirs, and requests use the
 * newest that is left.
 */
const connects: Connect[] = []
let ownFetch: Promise<Fetch> | null = null
let isCommand = false

const THIS_MACHINE = /^http:\/\/(127\.[\d.]+|\[::1\]|localhost)[:/]/i

/** A command such as `tx list` may run outside the cluster, so it uses Node's proxy to reach other machines. */
export function allowProxyForPeers(): void {
  isCommand = true
}

/** Requests use these connections until the returned function is called. */
export function connectPeersWith(own: Connect): () => void {
  connects.push(own)
  ownFetch = null
  return () => {
    const at = connects.indexOf(own)
    if (at < 0) return
    connects.splice(at, 1)
    ownFetch = null
  }
}

/** Like `connectPeersWith`, for some addresses, given as `host:port`. Others are reached as before. */
export function connectSomePeersWith(own: Connect, applies: (address: string) => boolean): () => void {
  // undici has over a hundred files, which a peer may never need.
  const usual: Connect =
    connects.at(-1) ??
    ((target, then) =>
      void import('undici')
        .then((undici) => undici.buildConnector(ONLY_HTTP1)(target, then))
        .catch((error) => then(error, null)))
  return connectPeersWith((target, then) => {
    const address = formatAddress({ host: target.hostname, port: Number(target.port) })
    return (applies(address) ? own : usual)(target, then)
  })
}

export function requestPeer(url: string, request: HttpRequest): Promise<HttpAnswer> {
  return httpRequest(url, request, peerFetch)
}

/** A `fetch` for answers that are read as a stream. It has no limits, so all other requests use {@link requestPeer}. */
export const peerFetch: Fetch = (url, init) =>
  untraced(() => send(url, { ...init, headers: { ...untracedHeaders(openTelemetry), ...init?.headers } }))

const send: Fetch = async (url, init) => {
  const connect = connects.at(-1)
  const mayUseProxy = isCommand && !THIS_MACHINE.test(url) && !isInNoProxy(new URL(url))
  if (!connect && (mayUseProxy || !proxyVariables())) return fetch(url, init)
  ownFetch ??= fetchOver(connect)
  return (await ownFetch)(url, init)
}

/** How undici connects to other processes. */
export function peerConnector(ms: number): Connect | { readonly timeout: number } {
  return connects.at(-1) ?? { timeout: ms }
}
