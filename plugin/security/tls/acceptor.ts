// Accepts plain and encrypted connections on one port: the first byte tells which it is. A connection is passed on only
// when it is ready for use.
//
// Until then it is "unfinished", and takes one of a limited number of places. If all places are taken, the oldest
// connection is closed, so silent clients cannot keep out clients that finish within milliseconds. But when thousands
// connect at once, as after a restart, the delay is this process's own. So recent connections have a higher limit,
// `placesInRush`.
import type { Socket } from 'node:net'
import { createServer, type Server, TLSSocket } from 'node:tls'
import { type Logger, RateLimited } from '../../../tc-core/base/logger.ts'
import type { Identity } from './identity.ts'

export interface AcceptorOptions {
  /** Plain connections are accepted too. */
  readonly plain: boolean
  /**
   * Whether the other end is asked for a certificate, and whether it needs one that is signed by a trusted authority.
   */
  readonly certificate: 'ignored' | 'welcome' | 'required'
  /** The protocols for ALPN, the preferred one first. */
  readonly protocols?: string[]
  readonly logger: Logger
  /** Called for each connection that is refused because it lacks encryption or a valid certificate. */
  refused(from: string, reason: string): void
  /** Called after `refused` with the first bytes of the connection, if it sends any. */
  keptOut?(from: string, reason: string, first: Buffer): void
  /** The answer to a plain connection that is refused; empty if there is none. */
  readonly plainAnswer?: string
  /** Maximum number of unfinished connections. */
  readonly places: number
  /** The higher limit that applies while even the oldest connection is less than RUSH_MS old. */
  readonly placesInRush: number
}

/** How long a connection may take until it can be used (ms). */
const UNFINISHED_MS = 10_000
const RUSH_MS = 2_000
/**
 * The first byte of an encrypted connection: a record of the kind "handshake". No other protocol of our ports begins
 * with it.
 */
const HANDSHAKE = 0x16
const NOT_ENCRYPTED = 'it is not encrypted'

interface Unfinished {
  readonly socket: Socket
  readonly timer: NodeJS.Timeout
  readonly since: number
}

export class Acceptor {
  readonly #options: AcceptorOptions
  readonly #accept: (socket: Socket) => void
  readonly #server: Server
  /** The unfinished connections by their address, oldest first, with their timers. */
  readonly #unfinished = new Map<string, Unfinished>()
  readonly #failedLog = new RateLimited()
  #closed = false

  constructor(identity: Identity, options: AcceptorOptions, accept: (socket: Socket) => void) {
    this.#options = options
    this.#accept = accept
    // The certificate is checked in `#secure`, because the server would not tell why it refuses one.
    const requestCert = options.certificate !== 'ignored'
    this.#server = createServer({
      ...identity.options,
      requestCert,
      rejectUnauthorized: false,
      ALPNProtocols: options.protocols
    })
    this.#server.on('secureConnection', (socket) => this.#secure(socket))
    this.#server.on('tlsClientError', (error, socket) => this.#failed(socket, error))
  }

  /** Uses another certificate for new connections. */
  use({ options }: Identity): void {
    this.#server.setSecureContext(options)
  }

  /** Takes a connection that a server has accepted, or that another port hands over with its bytes put back. */
  readonly offer = (socket: Socket): void => {
    if (this.#closed) return void socket.destroy()
    if (socket instanceof TLSSocket) return this.#secure(socket)
    const place = placeOf(socket)
    const timer = setTimeout(() => socket.destroy(), UNFINISHED_MS).unref()
    // An HTTP server allows half-open connections, so an unfinished one would stay open after its client has ended it.
    const { allowHalfOpen } = socket
    socket.allowHalfOpen = false
    this.#unfinished.set(place, { socket, timer, since: performance.now() })
    const ignore = () => {}
    const leave = () => this.#leave(place, socket)
    socket.on('error', ignore)
    socket.on('close', leave)
    socket.once('data', (first: Buffer) => {
      // Pause the socket, so that the bytes wait for their next reader.
      socket.pause()
      socket.unshift(first)
      if (first[0] === HANDSHAKE) return void this.#server.emit('connection', socket)
      socket.off('error', ignore)
      socket.off('close', leave)
      leave()
      socket.allowHalfOpen = allowHalfOpen
      this.#plain(socket, first)
    })
    this.#limit()
  }

  #limit(): void {
    const { places, placesInRush } = this.#options
    const rush = performance.now() - RUSH_MS
    for (const [place, { socket, since }] of this.#unfinished) {
      const { size } = this.#unfinished
      if (size <= places || (size <= placesInRush && since > rush)) return
      this.#leave(place)
      socket.destroy()
    }
  }

  #leave(place: string, socket?: Socket): void {
    const entry = this.#unfinished.get(place)
    if (!entry || (socket && entry.socket !== socket)) return
    clearTimeout(entry.timer)
    this.#unfinished.delete(place)
  }

  #plain(socket: Socket, first: Buffer): void {
    if (!this.#options.plain) {
      this.#options.refused(addressOf(socket), NOT_ENCRYPTED)
      this.#options.keptOut?.(addressOf(socket), NOT_ENCRYPTED, first)
      socket.on('error', () => {})
      return void socket.end(this.#options.plainAnswer ?? '', () => socket.destroy())
    }
    this.#accept(socket)
    socket.resume()
  }

  #secure(socket: TLSSocket): void {
    const [place, from] = [placeOf(socket), addressOf(socket)]
    // Node.js leaves a connection open that can no longer be decrypted.
    socket.on('error', () => socket.destroy())
    const refusal = this.#options.certificate === 'required' ? refusalOf(socket) : null
    if (refusal === null) {
      this.#leave(place)
      return this.#accept(socket)
    }
    const { refused, keptOut } = this.#options
    refused(from, refusal)
    if (!keptOut || !this.#unfinished.has(place)) return void socket.destroy()
    // Wait for the first bytes, which tell what kind of client this is. Meanwhile the connection stays unfinished, with
    // the limits of such connections.
    socket.once('data', (first: Buffer) => {
      keptOut(from, refusal, first)
      socket.destroy()
    })
  }

  #failed(socket: TLSSocket, error: Error): void {
    const fields = { client: addressOf(socket), reason: reasonOf(error) }
    this.#failedLog.pass(performance.now(), (held) =>
      this.#options.logger.info({ ...fields, held }, 'an encrypted connection did not come about')
    )
  }

  /** Ends the unfinished connections. Connections that were passed on are closed by their new owners. */
  close(): void {
    this.#closed = true
    for (const { socket } of this.#unfinished.values()) socket.destroy()
  }
}

/** Why the other end's certificate is not accepted, or null. */
function refusalOf(socket: TLSSocket): string | null {
  // A resumed session without any certificate counts as authorized.
  if (!socket.getPeerCertificate().subject) return 'it has no certificate'
  if (socket.authorized) return null
  return `its certificate is not accepted: ${socket.authorizationError}`
}

/** The reason in an error of OpenSSL, without the name of its source file. */
export function reasonOf({ message }: Error): string {
  return /:SSL routines:[^:]*:([^:]+)/.exec(message)?.[1] ?? message
}

/** Identifies a connection before and after it is encrypted. */
function placeOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`
}

/** The client's `ip:port`; empty if the connection has ended. */
function addressOf({ remoteAddress, remotePort }: Socket): string {
  return remoteAddress === undefined ? '' : `${remoteAddress.replace(/^::ffff:/, '')}:${remotePort}`
}
