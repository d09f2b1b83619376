// Where other processes reach the HTTP routes of an app.
import type { FastifyInstance } from 'fastify'
import { formatAddress } from '../../tc-core/base/address.ts'

export interface HttpAddress {
  /** Empty if the app does not listen, or only on a Unix socket. */
  readonly url: string
  /** The same for processes that use the same network interfaces. */
  readonly localUrl: string
}

/** The path of our routes, without a slash at its end. The scope of the app in which the plugin is registered may have a prefix too. */
export function routesPathOf(app: FastifyInstance, prefix: string): string {
  return `/${app.prefix}/${prefix}`.replace(/\/+/g, '/').replace(/\/$/, '')
}

/** @param host the host name that other machines know */
export function httpAddressOf(app: FastifyInstance, host: string, prefix: string): HttpAddress {
  const listens = app.server.address()
  if (listens === null || typeof listens === 'string') return { url: '', localUrl: '' }
  const path = routesPathOf(app, prefix)
  const urlOn = (address: string) => `${httpSchemeOf(app)}://${formatAddress({ address, port: listens.port })}${path}`
  const local = listens.address === '0.0.0.0' ? '127.0.0.1' : listens.address === '::' ? '::1' : listens.address
  return { url: urlOn(host), localUrl: urlOn(local) }
}

export function httpSchemeOf(app: FastifyInstance): 'http' | 'https' {
  return app.initialConfig.https ? 'https' : 'http'
}
