// A connection to one node through node-redis. Its own reconnecting, offline queue, RESP 3 and automatic commands
// (except AUTH) are off, because they are unsafe here or done better by the channel. A connection is closed at its
// first fault.

import { isIP } from 'node:net'
import { checkServerIdentity, type PeerCertificate } from 'node:tls'
import { createClient, ErrorReply, RESP_TYPES } from 'redis'
import { type Validity, validityOf } from '../../base/certificate.ts'
import { systemRuntime } from '../../base/runtime.ts'
import type { StoreFailure, StoreFailureKind } from '../../base/store-failure.ts'
import { withDeadline } from '../../base/timing.ts'
import { kindOfError, StorageError } from '../common/port.ts'
import { readTlsFiles } from '../common/tls-files.ts'
import { kindOfReply } from './replies.ts'
import type { RedisTuning } from './tuning.ts'
import { type RedisAddress, splitNode } from './url.ts'

/** The node answered with an error. The message is the node's own text. */
export class NodeError extends StorageError {
  override readonly kind = kindOfReply(this.message)
}

/** The node refuses our user and password, or requires some. */
export class CredentialsRefused extends NodeError {
  override readonly kind = 'login'
}

/**
 * Errors about credentials. Other errors at connect time, such as too many clients or a node that is still loading, are
 * temporary.
 */
const CREDENTIALS_ERROR = /^(?:WRONGPASS|NOAUTH|NOPERM)|password|\bAUTH\b/i

/** A reply of a node: a number, text, bytes, null, or a list of these. */
export type Reply = unknown

/**
 * Created once. Each client with its own options would define a new class with hundreds of commands, which costs 2 ms
 * per connection; duplicates share the class.
 */
const template = createClient({
  RESP: 2,
  disableOfflineQueue: true,
  disableClientInfo: true,
  maintNotifications: 'disabled',
  // node-redis's timeout covers only the time until a command is written, and costs an AbortSignal per command. Our
  // deadline covers the answer.
  commandOptions: { timeout: undefined, typeMapping: { [RESP_TYPES.BLOB_STRING]: Buffer } }
})

/** What a connection needs to know. */
type Login = Pick<RedisAddress, 'username' | 'password' | 'tls'> & {
  /** Further names for which the node's certificate is accepted. */
  readonly aliases?: readonly string[]
}
type Limits = Pick<RedisTuning, 'connectMs' | 'commandMs'>
type OnCertificate = (certificate: PeerCertificate) => void

function clientTo(node: string, address: Login, tuning: Limits, seen: OnCertificate) {
  const { host, port } = splitNode(node)
  const { username, password, tls, aliases = [] } = address
  // The TCP connection gets a shorter limit than the login, because waiting for a vanished host delays a failover.
  const connectTimeout = Math.max(tuning.commandMs, tuning.connectMs / 2)
  const socket = { host, port, connectTimeout, reconnectStrategy: false as const }
  return template.duplicate({
    ...(password === undefined ? {} : { username, password }),
    socket: tls ? { ...socket, ...readTlsFiles(tls), tls: true, ...identityOf([host, ...aliases], seen) } : socket
  })
}

function identityOf(hosts: readonly string[], seen: OnCertificate) {
  // TLS allows no IP address here.
  const servername = hosts.find((host) => isIP(host) === 0)
  return {
    ...(servername && { servername }),
    checkServerIdentity: (_: string, certificate: PeerCertificate) => {
      seen(certificate)
      const errors = hosts.map((host) => checkServerIdentity(host, certificate))
      return errors.includes(undefined) ? undefined : errors[0]
    }
  }
}

export class Connection {
  readonly node: string
  /** See StoreMember. */
  readonly validity: Validity | undefined
  readonly #client: ReturnType<typeof clientTo>
  readonly #commandMs: number
  /** Send times of the commands in flight, oldest first. */
  readonly #sentTimes: number[] = []
  #deadline: NodeJS.Timeout | null = null
  #fault: StoreFailure | null = null

  private constructor(node: string, client: ReturnType<typeof clientTo>, commandMs: number, validity?: Validity) {
    this.validity = validity
    this.node = node
    this.#client = client
    this.#commandMs = commandMs
    client.on('error', (error: Error) => this.drop(messageOf(error), kindOfError(error)))
  }

  /** Rejects with CredentialsRefused, or with another error if the node cannot be reached. */
  static async open(node: string, address: Login, tuning: Limits): Promise<Connection> {
    let validity: Validity | undefined
    const client = clientTo(node, address, tuning, (certificate) => (validity = validityOf(certificate)))
    client.on('error', ignore)
    let timedOut = false
    const connecting = client.connect()
    try {
      await withDeadline(systemRuntime, tuning.connectMs, connecting, () => {
        timedOut = true
        throw new Error(`no connection within ${tuning.connectMs} ms`)
      })
    } catch (error) {
      client.destroy()
      // A client that is destroyed while it connects still finishes connecting, so destroy it again afterwards.
      if (timedOut) connecting.then(() => client.destroy(), ignore)
      if (error instanceof ErrorReply && CREDENTIALS_ERROR.test(error.message))
        throw new CredentialsRefused(error.message)
      const kind = error instanceof ErrorReply ? kindOfReply(error.message) : kindOfError(error)
      throw new StorageError(messageOf(error as Error), { kind })
    }
    return new Connection(node, client, tuning.commandMs, validity)
  }

  get up(): boolean {
    return this.#fault === null && this.#client.isReady
  }

  /**
   * Rejects with NodeError if the node answers with an error, and with another error if there is no answer. Answers
   * arrive in call order.
   */
  async send(args: readonly (string | Buffer)[]): Promise<Reply> {
    this.#sentTimes.push(performance.now())
    this.#deadline ??= setTimeout(() => this.#checkDeadline(), this.#commandMs)
    try {
      return await this.#client.sendCommand(args)
    } catch (error) {
      throw error instanceof ErrorReply
        ? new NodeError(error.message)
        : new StorageError(this.#fault?.message ?? messageOf(error as Error), {
            kind: this.#fault?.kind ?? kindOfError(error)
          })
    } finally {
      this.#sentTimes.shift()
    }
  }

  /** Rejects with CredentialsRefused if the node wants a login that we have not given. */
  async ping(): Promise<void> {
    await this.send(['PING']).catch((error: Error) => {
      throw /^NO(?:AUTH|PERM)/.test(error.message) ? new CredentialsRefused(error.message) : error
    })
  }

  /** For commands that not all engines have, and not all users may call: a refusal gives null. */
  sendOptional(args: readonly string[]): Promise<Reply> {
    return this.send(args).catch((error) => (error instanceof NodeError ? null : Promise.reject(error)))
  }

  #checkDeadline(): void {
    this.#deadline = null
    const oldest = this.#sentTimes[0]
    if (oldest === undefined || this.#fault !== null) return
    const left = oldest + this.#commandMs - performance.now()
    if (left > 0) this.#deadline = setTimeout(() => this.#checkDeadline(), Math.ceil(left))
    else this.#deadline = setTimeout(() => this.#dropIfSilent(oldest), 0)
  }

  /**
   * Runs one turn of the event loop after the deadline, so that a process that was suspended first reads the answers
   * that arrived meanwhile.
   */
  #dropIfSilent(oldest: number): void {
    if (this.#sentTimes[0] === oldest) this.drop(`no answer within ${this.#commandMs} ms`)
    else this.#checkDeadline()
  }

  /** Closes the connection. Commands in flight reject with `why`. */
  drop(why: string, kind: StoreFailureKind = 'unreachable'): void {
    if (this.#fault !== null) return
    this.#fault = { kind, message: why }
    if (this.#deadline) clearTimeout(this.#deadline)
    this.#client.destroy()
  }
}

function messageOf(error: Error & { code?: string }): string {
  return error.message || error.code || error.name // if several addresses of one host failed, there is only a code
}

function ignore(): void {}
