// One member of an etcd cluster over one gRPC connection, and the meaning of its errors.
import { connect } from 'node:http2'
import { isIP, type Socket } from 'node:net'
import { checkServerIdentity, createSecureContext, type SecureContext } from 'node:tls'
import { Channel, type ChannelOptions, credentials, Metadata, status } from '@grpc/grpc-js'
import { parseAddress } from '../../base/address.ts'
import { peerValidityOf, type Validity } from '../../base/certificate.ts'
import type { StoreFailureKind } from '../../base/store-failure.ts'
import { kindOfError } from '../common/port.ts'
import { readTlsFiles, type TlsFiles } from '../common/tls-files.ts'
import type { EtcdAddress } from './address.ts'
import { headerIn, RPC, rangeRequest, statusIn, statusRequest } from './messages.ts'

/** A failed call with its gRPC status. */
export class EtcdFailure extends Error {
  readonly code: number
  readonly kind: StoreFailureKind
  readonly #details: string

  /** @param details the member's own message; `text` is the readable one */
  constructor(code: number, details: string, text: string, kind = kindOfStatus(code, details)) {
    super(text)
    this.kind = kind
    this.code = code
    this.#details = details
  }

  /** Another member may succeed. Whether a write took effect is unknown. */
  get isMemberFault(): boolean {
    return MEMBER_FAULTS.has(this.code) || this.isFromLearner
  }

  /** The member is a learner. It forwards nothing, so the request had no effect. */
  get isFromLearner(): boolean {
    return /not supported for learner/.test(this.#details)
  }

  /** The token was refused, so the request had no effect. */
  get isTokenRefused(): boolean {
    return this.code === status.UNAUTHENTICATED || /auth store is old/.test(this.#details)
  }

  /** The request is too large for this cluster. It had no effect, and repeating it is useless. */
  get isTooLarge(): boolean {
    return TOO_LARGE.test(this.#details)
  }
}

/** The error of etcd above --max-request-bytes, and that of its gRPC server for far larger requests. */
const TOO_LARGE = /request is too large|larger than max/

const MEMBER_FAULTS: ReadonlySet<number> = new Set([
  status.CANCELLED,
  status.UNKNOWN,
  status.DEADLINE_EXCEEDED,
  status.INTERNAL,
  status.UNAVAILABLE,
  status.DATA_LOSS
])

/** etcd uses one status for several errors. Its own clients tell them apart by these fixed texts too. */
function kindOfStatus(code: number, details: string): StoreFailureKind {
  if (code === status.RESOURCE_EXHAUSTED && details.includes('database space exceeded')) return 'full'
  if (code === status.UNAUTHENTICATED || code === status.PERMISSION_DENIED) return 'login'
  if (/authentication (failed|is not enabled)|user name is empty/.test(details)) return 'login'
  return MEMBER_FAULTS.has(code) ? 'unreachable' : 'other'
}

/** Explanations for errors that an operator has to resolve. */
const EXPLANATIONS: readonly (readonly [RegExp, string])[] = [
  [
    /database space exceeded/,
    'its database is full: compact and defragment it, raise --quota-backend-bytes, disarm the alarm'
  ],
  [TOO_LARGE, 'the value is above its --max-request-bytes'],
  [/invalid user ID or password/, 'wrong user or password'],
  [/authentication is not enabled/, 'its authentication is off: leave user and password out of the URL'],
  [
    /alert.* certificate|alert unknown ca/,
    'it refuses our certificate: give one that it knows with ?cert=FILE&key=FILE'
  ],
  [/user name is empty/, 'it requires a user and a password in the URL'],
  [/permission denied/, 'the user may not read and write here: it needs a role for every key that begins with {']
]

// No gRPC keepalive: etcd closes connections that ping too often, and every call has its own deadline.
const OPTIONS: ChannelOptions = {
  // gRPC must never repeat a call that was sent.
  'grpc.enable_retries': 0,
  // Do not reuse a closed connection, and do not share one with another channel.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.service_config_disable_resolution': 1,
  'grpc.enable_channelz': 0,
  'grpc.enable_http_proxy': 0,
  'grpc.max_receive_message_length': -1,
  'grpc-node.flow_control_window': 1024 * 1024
}

export class EtcdMember {
  readonly address: string
  /** The member's id and the id of its leader, as reported to `ready`. Empty: unknown. */
  id = ''
  leader = ''
  /** See StoreMember. */
  validity: Validity | undefined
  /** The connection was refused. */
  #refusedConnection = false
  readonly #tls: TlsFiles | null
  readonly #cluster: string
  readonly #hasLogin: boolean
  #channel: Channel | null = null
  #closed = false

  constructor(address: string, { tls, cluster, login }: Pick<EtcdAddress, 'tls' | 'cluster'> & Partial<EtcdAddress>) {
    this.#hasLogin = Boolean(login)
    this.address = address
    this.#tls = tls
    this.#cluster = cluster
  }

  /** Connects. This or `ready` must come before any call. */
  async open(ms: number): Promise<void> {
    const context = this.#tls && this.#secureContext(this.#tls, ms)
    this.validity = await probeHttp2(this.address, context, ms).catch((error: NodeJS.ErrnoException) => {
      this.#refusedConnection = error.code === 'ECONNREFUSED'
      // Permanent: an untrusted certificate stays untrusted.
      const code = /CERT|SIGNATURE/.test(error.code ?? '') ? status.FAILED_PRECONDITION : status.UNAVAILABLE
      throw this.#failure(code, error.message || error.code || 'no connection', ms, kindOfError(error))
    })
    if (this.#closed) throw this.#failure(status.CANCELLED, 'it was not needed', ms)
    this.#channel = channelTo(this.address, context)
  }

  /** Opens a trial connection, because only a new connection shows that the certificate was renewed. */
  async rereadCertificate(ms: number): Promise<void> {
    if (!this.#tls) return
    try {
      this.validity = await probeHttp2(this.address, this.#secureContext(this.#tls, ms), ms)
    } catch {
      // Keep the old dates: the certificate may have expired, and then the warning has to stay.
    }
  }

  /** Throws if the URL names another cluster. */
  checkCluster(cluster: string): void {
    // Decoded ids are rounded to 53 bits.
    if (this.#cluster !== '' && Number(cluster) !== Number(this.#cluster))
      throw this.#failure(status.UNAVAILABLE, 'it belongs to another etcd cluster', 0)
  }

  /**
   * Resolves with the id of the member, if it answers and belongs to the right cluster. This is for versions that
   * report their status only to root.
   */
  async identify(metadata: Metadata, ms: number): Promise<string> {
    const answer = await this.call(RPC.range, rangeRequest('{'), metadata, ms).catch((error: EtcdFailure) =>
      // The user may be limited to the keys of one cluster.
      error.isMemberFault ? Promise.reject(error) : this.call(RPC.memberList, statusRequest, metadata, ms)
    )
    const { cluster, member } = headerIn(answer)
    this.checkCluster(cluster)
    return member
  }

  /** Connects, and resolves when the member answers and knows a leader. */
  async ready(metadata: Metadata, ms: number): Promise<this> {
    const end = performance.now() + ms
    await this.open(ms)
    const left = Math.max(1, end - performance.now())
    const answer = await this.call(RPC.status, statusRequest, metadata, left).catch((error: EtcdFailure) => error)
    if (answer instanceof EtcdFailure && answer.isMemberFault) throw answer
    if (answer instanceof EtcdFailure) {
      // Before the login, the member reports nothing. It is asked again afterwards.
      const needsLogin = this.#hasLogin && (answer.isTokenRefused || metadata.get('token').length === 0)
      if (this.#cluster !== '' && !needsLogin) await this.identify(metadata, left)
      return this
    }
    const { cluster, member, leader, isLearner } = statusIn(answer)
    this.checkCluster(cluster)
    this.id = member
    this.leader = leader
    if (isLearner) throw this.#failure(status.UNAVAILABLE, 'it is a learner', ms)
    if (leader === '') throw this.#failure(status.UNAVAILABLE, 'it has no leader', ms)
    return this
  }

  /**
   * Without `ca`, uses Node's root certificates and NODE_EXTRA_CA_CERTS, like everything else in Node. gRPC's own
   * default can be replaced by another environment variable.
   */
  #secureContext(files: TlsFiles, ms: number): SecureContext {
    try {
      return createSecureContext(readTlsFiles(files))
    } catch (error) {
      // The error counts as temporary, because the files may be about to change.
      throw this.#failure(status.UNAVAILABLE, (error as Error).message, ms, 'certificate')
    }
  }

  get isLeader(): boolean {
    return this.id !== '' && this.leader === this.id
  }

  /**
   * True if the member certainly did not lead when it was asked: it said so, or it refused the connection. For a silent
   * member, both this and `isLeader` are false.
   */
  get isSurelyNotLeader(): boolean {
    return this.#refusedConnection || this.leader !== this.id
  }

  /**
   * Rejects with EtcdFailure after `ms` at the latest. Using the channel directly costs a third less CPU than a gRPC
   * client.
   */
  call(method: string, request: Buffer, metadata: Metadata, ms: number): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      let answer: Buffer | null = null
      const call = this.#channel!.createCall(method, Date.now() + ms, null, null, null)
      call.start(metadata, {
        onReceiveMetadata() {},
        onReceiveMessage(bytes: Buffer) {
          answer = bytes
        },
        onReceiveStatus: ({ code, details }) => {
          if (code === status.OK && answer) resolve(answer)
          else reject(this.#failure(code || status.INTERNAL, details, ms))
        }
      })
      call.sendMessageWithContext({}, request)
      call.halfClose()
      call.startRead()
    })
  }

  #failure(code: number, details: string, ms: number, kind?: StoreFailureKind): EtcdFailure {
    const explanation = EXPLANATIONS.find(([pattern]) => pattern.test(details))?.[1]
    const silent = code === status.DEADLINE_EXCEEDED ? `no answer within ${Math.round(ms)} ms` : undefined
    return new EtcdFailure(
      code,
      details,
      `${this.address}: ${explanation ?? silent ?? (details || `gRPC status ${code}`)}`,
      kind
    )
  }

  close(): void {
    this.#closed = true
    this.#channel?.close()
  }
}

/** Makes one call on a connection of its own. Rejects with EtcdFailure after `ms` at the latest. */
export async function callOnce(
  address: string,
  tls: TlsFiles | null,
  method: string,
  request: Buffer,
  ms: number
): Promise<Buffer> {
  const end = performance.now() + ms
  const member = new EtcdMember(address, { tls, cluster: '' })
  try {
    await member.open(ms)
    return await member.call(method, request, new Metadata(), Math.max(1, end - performance.now()))
  } finally {
    member.close()
  }
}

function channelTo(address: string, context: SecureContext | null): Channel {
  if (!context) return new Channel(address, credentials.createInsecure(), OPTIONS)
  const host = parseAddress(address)?.host ?? address
  const trust = credentials.createFromSecureContext(context, {
    checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate)
  })
  // gRPC always sends a server name, and Node.js 25 refuses an IP address there. The certificate must still name the
  // address.
  return new Channel(address, trust, isIP(host) ? { ...OPTIONS, 'grpc.ssl_target_name_override': 'etcd' } : OPTIONS)
}

/**
 * Resolves when the server at this address speaks HTTP/2. A frozen process accepts connections and then says nothing; a
 * gRPC channel to it would stay in the connecting state forever, and closing the channel would not release the socket.
 * @returns the validity of its certificate
 */
function probeHttp2(address: string, secureContext: SecureContext | null, ms: number): Promise<Validity | undefined> {
  return new Promise((resolve, reject) => {
    const session = secureContext ? connect(`https://${address}`, { secureContext }) : connect(`http://${address}`)
    let socket: Socket | undefined
    let validity: Validity | undefined
    session.once('connect', (_, connected) => {
      socket = connected
      validity = peerValidityOf(connected)
    })
    const end = (error?: Error) => {
      clearTimeout(timer)
      session.destroy()
      // The session waits for its last write, which never ends after a refused certificate.
      if (error) setImmediate(() => socket?.destroy())
      if (error) reject(error)
      else resolve(validity)
    }
    const timer = setTimeout(() => end(new Error(`no connection within ${ms} ms`)), ms)
    session.once('remoteSettings', () => end())
    session.on('error', end)
    // With TLS 1.3, a server refuses a client's certificate only when the connection is up, and only the socket reports
    // that.
    session.socket.on('error', end)
    session.once('close', () => end(new Error('the connection was closed')))
  })
}
