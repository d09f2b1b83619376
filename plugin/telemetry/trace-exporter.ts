// Creates the exporter of traces. It reads most variables itself: endpoint, headers, timeout, compression,
// certificates.
import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { checkServerIdentity } from 'node:tls'
import { isInNoProxy, proxyFor, throughProxy, withoutBrackets } from '../../tc-core/base/proxy.ts'
import type { Env, Protocol } from './otel-env.ts'
import { EXPORTERS, type SpanExporter } from './sdk.ts'

/** Loads only the package of this protocol, and makes it use the same proxy as our other requests. */
export async function exporterOf(protocol: Protocol, env: Env, warn: (text: string) => void): Promise<SpanExporter> {
  const endpoint = variable(env, 'ENDPOINT') || `http://localhost:${protocol === 'grpc' ? 4317 : 4318}`
  const url = URL.parse(endpoint.includes('://') ? endpoint : `https://${endpoint}`)
  if (protocol === 'grpc') {
    // A Unix socket has no host.
    if (url?.host) tellGrpc(url)
    const { OTLPTraceExporter } = await EXPORTERS.grpc()
    const host = withoutBrackets(url?.hostname ?? '')
    if (!isIP(host) || !usesTls(endpoint, env)) return new OTLPTraceExporter()
    // A bad certificate must not stop the coordinator. The exporter then reports it with each export.
    const credentials = await credentialsFor(host, env, warn).catch(() => undefined)
    return new OTLPTraceExporter(credentials && { credentials })
  }
  const { OTLPTraceExporter } = await EXPORTERS[protocol]()
  // By itself, the exporter would use HTTP_PROXY without being told to, and also for networks in NO_PROXY.
  const proxy = throughProxy(url ? proxyFor(url) : '')
  return new OTLPTraceExporter({ httpAgentOptions: { keepAlive: true, ...proxy, ...certificates(env, warn) } })
}

/**
 * Passes the proxy on to gRPC, which takes it only from environment variables, and only from lower-case ones. If gRPC's
 * own variables are set, they win.
 */
function tellGrpc(url: URL): void {
  const { env } = process
  // Like gRPC itself, this prefers the proxy for HTTPS, whatever the scheme is.
  const proxy = proxyFor(new URL(`https://${url.host}`)) || proxyFor(url)
  // gRPC matches its exceptions against the ends of host names, so an empty one matches every host.
  if (isInNoProxy(url)) env.no_grpc_proxy ||= ','
  else if (proxy) env.grpc_proxy ||= proxy
}

/** The rule by which the exporter for gRPC chooses TLS. */
function usesTls(endpoint: string, env: Env): boolean {
  if (endpoint.startsWith('https://')) return true
  return !endpoint.startsWith('http://') && variable(env, 'INSECURE')?.toLowerCase() !== 'true'
}

/**
 * TLS for a collector at an IP address. gRPC always sends a server name, and Node.js refuses an IP address there. The
 * exporter takes no options for its channel, so the credentials set another name. The certificate must still name the
 * address.
 */
async function credentialsFor(ip: string, env: Env, warn: (text: string) => void) {
  const { ca, cert, key } = certificates(env, warn)
  if (!cert !== !key) warn('a client certificate needs both its file and its key, so none is sent')
  const { ChannelCredentials } = await import('@grpc/grpc-js')
  const credentials = ChannelCredentials.createSsl(ca, cert && key, key && cert, {
    checkServerIdentity: (_, certificate) => checkServerIdentity(ip, certificate)
  })
  const connector = credentials._createSecureConnector.bind(credentials)
  credentials._createSecureConnector = (target, options, call) =>
    connector(target, { ...options, 'grpc.ssl_target_name_override': 'collector' }, call)
  return credentials
}

function variable(env: Env, name: string): string | undefined {
  return env[`OTEL_EXPORTER_OTLP_TRACES_${name}`]?.trim() || env[`OTEL_EXPORTER_OTLP_${name}`]?.trim()
}

/**
 * Reads the certificate files that the variables name, because an exporter that gets options for its agent, or
 * credentials, no longer does so.
 */
function certificates(env: Env, warn: (text: string) => void) {
  const read = (name: string) => {
    const path = variable(env, name)
    try {
      return path ? readFileSync(path) : undefined
    } catch (error) {
      return void warn((error as Error).message)
    }
  }
  return { ca: read('CERTIFICATE'), cert: read('CLIENT_CERTIFICATE'), key: read('CLIENT_KEY') }
}
