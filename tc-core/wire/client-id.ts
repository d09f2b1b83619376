// Formats and parses client ids: `applicationId:ip:port`. For a remote action, `>provider` follows the port.
// No release reads anything behind the last colon, so that needs no new protocol.

/** The application id with which a gateway registers at Java servers. */
export const GATEWAY_APPLICATION = 'fastify-seata-gateway'

/**
 * The application id under which a gateway acts for services that speak HTTP. Stored branches contain it, so it must
 * not change.
 */
export const HTTP_APPLICATION = 'fastify-seata-http'

/** The parts of a client id, except the port. */
export interface ClientIdParts {
  readonly applicationId: string
  /** Without brackets. Empty if the id names no machine. */
  readonly ip: string
}

/** An IPv6 address is put in brackets, so that its start is unambiguous. */
export function formatClientId(applicationId: string, ip: string, port: number): string {
  return ip.includes(':') ? `${applicationId}:[${ip}]:${port}` : `${applicationId}:${ip}:${port}`
}

/** A client id that matches every connection of the application. */
export function anyClientOf(applicationId: string): string {
  return `${applicationId}:`
}

/** @param provider the application that offers the action; null if none is known */
export function withProvider(clientId: string, provider: string | null): string {
  return `${clientId}>${provider?.replace(/[%:]/g, encodeURIComponent) ?? ''}`
}

/** The reverse of `withProvider`. Null unless the client id is that of a remote action. */
export function providerIn(clientId: string): { readonly caller: string; readonly provider: string | null } | null {
  const at = clientId.indexOf('>', clientId.lastIndexOf(':'))
  return at < 0 ? null : { caller: clientId.slice(0, at), provider: decodeURIComponent(clientId.slice(at + 1)) || null }
}

/** The application id may contain colons. */
export function parseClientId(clientId: string): ClientIdParts {
  const end = clientId.lastIndexOf(':')
  if (end < 0) return { applicationId: clientId, ip: '' }
  if (end === clientId.length - 1) return { applicationId: clientId.slice(0, end), ip: '' }
  if (clientId[end - 1] === ']') {
    const open = clientId.lastIndexOf(':[', end)
    if (open >= 0) return { applicationId: clientId.slice(0, open), ip: clientId.slice(open + 2, end - 1) }
  }
  const start = Math.max(0, clientId.lastIndexOf(':', end - 1))
  const ip = clientId.slice(start + 1, end)
  if (ip.includes('.')) return { applicationId: clientId.slice(0, start), ip }
  return parseBare(clientId, start, end)
}

/**
 * Branches of earlier versions contain IPv6 addresses without brackets. The longest suffix that is a valid address is
 * used.
 */
function parseBare(clientId: string, lastStart: number, end: number): ClientIdParts {
  let start = clientId.indexOf(':')
  while (start < lastStart && !isBareIpv6(clientId.slice(start + 1, end))) start = clientId.indexOf(':', start + 1)
  return { applicationId: clientId.slice(0, start), ip: clientId.slice(start + 1, end) }
}

function isBareIpv6(text: string): boolean {
  if (!/^[\da-f]{0,4}(:[\da-f]{0,4}){2,7}(%.+)?$/i.test(text)) return false
  return text.includes('::') || text.split(':').length === 8
}
