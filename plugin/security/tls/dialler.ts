// Opens connections to other processes of the cluster. They are encrypted, and each side verifies the certificate of
// the other. If the other end speaks no TLS, because it has no certificate yet, the connection is opened again without
// encryption, unless that is forbidden.
import { isIP, type Socket } from 'node:net'
import { checkServerIdentity, connect, type PeerCertificate } from 'node:tls'
import type { Connect } from '../../../gateway/http/peer-fetch.ts'
import type { Address } from '../../../tc-core/base/address.ts'
import { dnsNamesIn } from '../../../tc-core/base/certificate.ts'
import { type Logger, RateLimited } from '../../../tc-core/base/logger.ts'
import { type Explained, type Opened, type OpenSocket, openTcp, whenReady } from '../../../tc-core/base/open-socket.ts'
import { reasonOf } from './acceptor.ts'
import type { Identity } from './identity.ts'

export interface DiallerOptions {
  identity(): Identity
  /** Plain connections are allowed. */
  readonly plain: boolean
  readonly logger: Logger
  /** Opens the underlying connection, over which TLS runs. Default: TCP. */
  readonly open?: OpenSocket
}

/** OpenSSL's error code if the other end does not speak TLS. */
const IS_PLAIN = 'ERR_SSL_WRONG_VERSION_NUMBER'
/**
 * The other end verifies our certificate only after the connection is up here. If it closes the connection within this
 * time without sending anything, it has probably refused the certificate (ms).
 */
const REFUSAL_MS = 1_000

export class Dialler {
  readonly #options: DiallerOptions
  readonly #failedLog = new RateLimited(10_000)

  constructor(options: DiallerOptions) {
    this.#options = options
  }

  /**
   * Opens a connection, and calls `then` once with the result. The returned function cancels the attempt.
   *
   * @param plain whether this connection may be plain
   */
  dial(address: Address, then: Opened, plain = this.#options.plain): () => void {
    const { open = openTcp } = this.#options
    const secured: Opened = (...result) => {
      const [error, socket] = result
      if (error?.code === IS_PLAIN && plain) {
        giveUp = open(address, then)
        return
      }
      if (!error) this.#watchForRefusal(socket, address)
      else if (!isOfNetwork(error)) {
        this.#logFailure(address, error)
        Object.assign(error, explained(error))
      }
      then(...result)
    }
    let giveUp = open(address, (...[error, socket, dialled = address.host]) => {
      if (error) then(error, null)
      else giveUp = whenReady(this.#encrypt(socket, address.host, dialled), 'secureConnect', secured)
    })
    return () => giveUp()
  }

  /** Starts TLS on the socket. The certificate may be for the wanted host, or for the one that was actually dialled. */
  #encrypt(socket: Socket, host: string, dialled: string): Socket {
    const identity = this.#options.identity()
    return connect({
      socket,
      host,
      secureContext: identity.context,
      servername: isIP(host) ? '' : host,
      checkServerIdentity: (_name, certificate) =>
        checkName(host, certificate, identity) && checkName(dialled, certificate, identity)
    })
  }

  /** `dial`, in the form that the HTTP client needs. */
  readonly connect: Connect = ({ hostname: host, port, protocol }, then) => {
    const isHttps = protocol === 'https:'
    this.dial({ host, port: Number(port) || (isHttps ? 443 : 80) }, then as Opened, isHttps ? false : undefined)
  }

  #watchForRefusal(socket: Socket, { host, port }: Address): void {
    const since = performance.now()
    socket.once('close', () => {
      if (socket.bytesRead > 0 || performance.now() - since > REFUSAL_MS) return
      this.#logFailure(
        { host, port },
        new Error('it closed the connection at once: if it refuses our certificate, its log has the reason')
      )
    })
  }

  #logFailure({ host, port }: Address, error: Error): void {
    const fields = { peer: `${host}:${port}`, reason: reasonOf(error) }
    this.#failedLog.pass(performance.now(), (held) =>
      this.#options.logger.warn({ ...fields, held }, 'an encrypted connection to another process did not come about')
    )
  }
}

function explained(error: NodeJS.ErrnoException): Explained {
  if (error.code === IS_PLAIN) return { explanation: 'TLS is required here, but it has no tlsCert' }
  // A timeout has no code.
  return error.code ? { explanation: `TLS fails: ${reasonOf(error)}. Compare the certificates and tlsCa` } : {}
}

/** Whether an error comes from the network. It has nothing to do with encryption then, and is left to the caller. */
function isOfNetwork({ syscall, code }: NodeJS.ErrnoException): boolean {
  return syscall !== undefined || code === 'ECONNRESET'
}

/**
 * The certificate has to be for the host that was dialled, or for a name that our own certificate has too. So all
 * processes of a cluster can share a name, and need none for each of their addresses.
 */
function checkName(host: string, certificate: PeerCertificate, { certificate: own }: Identity): Error | undefined {
  const shared = new Set(dnsNamesIn(own?.subjectAltName))
  shared.delete('localhost')
  if (dnsNamesIn(certificate.subjectaltname).some((name) => shared.has(name))) return undefined
  return checkServerIdentity(host, certificate)
}
