// Whether the caller of node:http has set Host. Older versions of Node.js show the port of a request only there, and keep no trace of who set it.
import { ClientRequest, OutgoingMessage } from 'node:http'

const given = new WeakMap<OutgoingMessage, boolean>()
/** Newer versions keep the port under this symbol, and are left untouched. */
export const AUTHORITY = 'kAuthority'
let isNeeded = !String(ClientRequest).includes(AUTHORITY)

/** The constructor of a request looks for Host before it adds its own, so the first look tells. This stays in place, and changes no result. */
export function watchGivenHosts(): void {
  if (!isNeeded) return
  isNeeded = false
  // On the base class, because libraries such as nock replace ClientRequest.
  const { getHeader } = OutgoingMessage.prototype
  OutgoingMessage.prototype.getHeader = function (this: OutgoingMessage, name) {
    const value = getHeader.call(this, name)
    if (name === 'host' && !given.has(this)) given.set(this, Boolean(value))
    return value
  }
}

export const hasGivenHost = (request: ClientRequest): boolean => given.get(request) === true
