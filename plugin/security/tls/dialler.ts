// Opens connections to other processes of the cluster. They are encrypted, and each side verifies the certificate of the other. If the other end speaks
// no TLS, because it has no certificate yet, the connection is opened again without encryption, unless that is forbidden.
import { connect as connectPlain, isIP, type Socket } from 'node:net'
import { checkServerIdentity, connect, type PeerCertificate } from 'node:tls'
import type { Connect } from '../../../gateway/http/peer-fetch.ts'
import type { Address } from '../../../tc-core/base/address.ts'
import { dnsNamesIn } from '../../../tc-core/base/certificate.ts'
import { type Logger, RateLimited } from '../../../tc-core/base/logger.ts'
import { reasonOf } from './acceptor.ts'
import type { Identity } from './identity.ts'

export interface DiallerOptions {
  identity(): Identity
  /** Plain connections are allowed. */
  readonly plain: boolean
  readonly logger: Logger
}

/** Whoever gets the connection handles its errors. */
export type Dialled = (...result: [error: null, socket: Socket] | [error: NodeJS.ErrnoException, socket: null]) => void

/** How long it may take until a connection can be used (ms). */
const DIAL_MS = 2_000
/** What OpenSSL says when the answer is of another protocol. */
const IS_PLAIN = 'ERR_SSL_WRONG_VERSION_NUMBER'
/** The process at the other end verifies our certificate after the connection is up here, and closes it if it refuses it (ms). */
const REFUSAL_MS = 1_000

export class Dialler {
  readonly #options: DiallerOptions
  readonly #failedLog = new RateLimited(10_000)

  constructor(options: DiallerOptions) {
    this.#options = options
  }

  /**
   * Calls `then` once, unless the returned function was called before, which gives up.
   *
   * @param plain whether this connection may be plain
   */
  dial(address: Address, then: Dialled, plain = this.#options.plain): () => void {
    const { host, port } = address
    const identity = this.#options.identity()
    const socket = connect({
      host,
      port,
      secureContext: identity.context,
      servername: isIP(host) ? '' : host,
      checkServerIdentity: (_name, certificate) => checkName(host, certificate, identity)
    })
    let giveUp = this.#wait(socket, 'secureConnect', (...result) => {
      const [error] = result
      if (error?.code === IS_PLAIN && plain) {
        giveUp = this.#dialPlain(address, then)
        return
      }
      if (!error) this.#watchForRefusal(socket, address)
      else if (!isOfNetwork(error)) this.#logFailure(address, error)
      then(...result)
    })
    return () => giveUp()
  }

  /** The same for HTTP requests. */
  readonly connect: Connect = ({ hostname: host, port, protocol }, then) => {
    const isHttps = protocol === 'https:'
    this.dial({ host, port: Number(port) || (isHttps ? 443 : 80) }, then, isHttps ? false : undefined)
  }

  #dialPlain(address: Address, then: Dialled): () => void {
    return this.#wait(connectPlain({ ...address }), 'connect', then)
  }

  /** Calls `then` when `event` comes, or the connection has failed. */
  #wait(socket: Socket, event: string, then: Dialled): () => void {
    socket.setNoDelay(true)
    const stopWaiting = () => {
      clearTimeout(timer)
      socket.off(event, onReady).off('error', fail).off('close', onClose)
    }
    const giveUp = () => {
      stopWaiting()
      socket.on('error', () => {}).destroy()
    }
    const fail = (error: NodeJS.ErrnoException) => {
      giveUp()
      then(error, null)
    }
    const onReady = () => {
      stopWaiting()
      then(null, socket)
    }
    const onClose = () => fail(new Error('the other side closed the connection'))
    const timer = setTimeout(() => fail(new Error(`no connection within ${DIAL_MS} ms`)), DIAL_MS).unref()
    socket.once(event, onReady).once('error', fail).once('close', onClose)
    return giveUp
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

/** Such errors have nothing to do with encryption, and whoever dials copes with them. */
function isOfNetwork({ syscall, code }: NodeJS.ErrnoException): boolean {
  return syscall !== undefined || code === 'ECONNRESET'
}

/**
 * The certificate has to be for the host that was dialled, or for a name that our own certificate has too. So all processes of a cluster can share a name,
 * and need none for each of their addresses.
 */
function checkName(host: string, certificate: PeerCertificate, { certificate: own }: Identity): Error | undefined {
  const shared = new Set(dnsNamesIn(own?.subjectAltName))
  shared.delete('localhost')
  if (dnsNamesIn(certificate.subjectaltname).some((name) => shared.has(name))) return undefined
  return checkServerIdentity(host, certificate)
}
