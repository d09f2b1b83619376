// Addresses: parses and formats `host:port`, and finds an address that other machines can reach.
import { networkInterfaces } from 'node:os'

export interface Address {
  readonly host: string
  readonly port: number
}

export const LOOPBACK_HOST = /^(127\.|::1$|localhost$)/i

/** IPv6 hosts may be in brackets. Returns null if the text is not a valid address. */
export function parseAddress(text: string): Address | null {
  const colon = text.lastIndexOf(':')
  const host = text.slice(0, Math.max(colon, 0)).replace(/^\[|\]$/g, '')
  const port = Number(text.slice(colon + 1))
  return host !== '' && Number.isInteger(port) && port >= 0 && port <= 65535 ? { host, port } : null
}

/** Also takes the form in which sockets report their address. */
export function formatAddress(at: Address | { readonly address: string; readonly port: number }): string {
  const host = 'host' in at ? at.host : at.address
  return host.includes(':') ? `[${host}]:${at.port}` : `${host}:${at.port}`
}

/** An address that others can connect to: `listens` itself, or, if that means all interfaces, the first external IPv4 address of this machine. */
export function reachable(listens: string): string {
  if (listens !== '0.0.0.0' && listens !== '::') return listens
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])
  return all.find(({ family, internal }) => family === 'IPv4' && !internal)?.address ?? '127.0.0.1'
}

/** Decodes a part of a URL. One with a percent sign that is not encoded is returned unchanged. */
export function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
