// Protects the HTTP ports at which workers or peers reach each other. Other programs can reach these ports too, even on
// 127.0.0.1, so connections use TLS with a pre-shared key that only our processes know. That needs no certificate.

import { createHash } from 'node:crypto'
import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { connect, createServer } from 'node:tls'
import type { Connect } from '../../gateway/http/peer-fetch.ts'
import { type Opened, type OpenSocket, openTcp, whenReady } from '../../tc-core/base/open-socket.ts'
import { type Secret, secretOf } from '../../tc-core/base/secrets.ts'

/**
 * The timeout of a handshake (ms), which is no shorter than that of any request between workers. A handshake needs
 * several round trips between two processes that may be busy.
 */
const HANDSHAKE_MS = 4_000
const PROTOCOL = { ciphers: 'ECDHE-PSK-AES128-CBC-SHA256', maxVersion: 'TLSv1.2' } as const

export class PrivateTls {
  readonly scheme = 'https'
  readonly #secret: Secret

  constructor(secret: Secret) {
    this.#secret = secret
  }

  get #key(): Buffer {
    return createHash('sha256')
      .update(`HTTP between workers ${secretOf(this.#secret)}`)
      .digest()
  }

  /**
   * Adds TLS to an HTTP server. Call this after all its `connection` listeners are added, and call the returned
   * function when the server stops.
   */
  protect(server: Server): () => void {
    const listeners = server.listeners('connection')
    const options = { ...PROTOCOL, pskCallback: () => this.#key, handshakeTimeout: HANDSHAKE_MS }
    const secure = createServer(options, (socket) => {
      for (const listener of listeners) listener.call(server, socket)
    })
    secure.on('tlsClientError', (_error, socket) => socket.destroy())
    server.removeAllListeners('connection')
    server.on('connection', (socket: Socket) => secure.emit('connection', socket))
    // Handshakes end by themselves, but one that is completed during the stop must not keep the server open.
    return () => void secure.removeAllListeners('secureConnection').on('secureConnection', (socket) => socket.destroy())
  }

  readonly connect: Connect = this.connectOver(openTcp)

  connectOver(open: OpenSocket): Connect {
    return ({ hostname: host, port }, then) =>
      void open({ host, port: Number(port) }, (...[error, socket]) => {
        if (error) return then(error, null)
        const pskCallback = () => ({ psk: this.#key, identity: 'worker' })
        // There is no certificate: the key proves who answers.
        const secure = connect({ ...PROTOCOL, socket, pskCallback, checkServerIdentity: () => undefined })
        whenReady(secure, 'secureConnect', then as Opened)
      })
  }
}
