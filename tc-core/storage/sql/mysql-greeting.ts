// Looks at the first packet of a MySQL server before the driver does. The driver abandons a handshake if it wants TLS
// and the server has none. The server counts abandoned handshakes, and after a hundred it blocks the whole host.
import type { Socket } from 'node:net'

const HEADER_BYTES = 4
const PROTOCOL_VERSION = 10
/** From the zero that ends the server's version to its capabilities. */
const CAPABILITIES_OFFSET = 14
const CLIENT_SSL = 0x800

/**
 * Whether the server offers TLS. Leaves the socket paused, with the greeting unread. It is also true for any packet
 * that is no greeting, which the driver then reports.
 */
export function offersTls(socket: Socket): Promise<boolean> {
  return new Promise((resolve, reject) => {
    let bytes = Buffer.alloc(0)
    const onData = (more: Buffer) => {
      bytes = Buffer.concat([bytes, more])
      if (bytes.length < HEADER_BYTES || bytes.length < HEADER_BYTES + bytes.readUIntLE(0, 3)) return
      socket.pause().off('data', onData).unshift(bytes)
      const at = bytes.indexOf(0, HEADER_BYTES) + CAPABILITIES_OFFSET
      const isGreeting = bytes[HEADER_BYTES] === PROTOCOL_VERSION && at + 2 <= bytes.length
      resolve(!isGreeting || (bytes.readUInt16LE(at) & CLIENT_SSL) !== 0)
    }
    socket.on('data', onData).once('error', reject)
    socket.once('close', () => reject(new Error('the server closed the connection')))
  })
}
