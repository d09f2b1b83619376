// The listening end of links: accepts connections from gateways and other nodes, and requires a hello first. A gateway
// that cannot reach another node directly may ask this node to relay the connection.

import type { AddressInfo } from 'node:net'
import { formatAddress, parseAddress } from '../base/address.ts'
import { type Audit, NO_AUDIT } from '../base/audit.ts'
import { type Logger, RateLimited } from '../base/logger.ts'
import type { ByteServer, ByteStream, Runtime } from '../base/runtime.ts'
import type { MessageOf } from '../base/schema.ts'
import type { Secret } from '../base/secrets.ts'
import { HELLO_MS } from './failover-times.ts'
import type { LinkIdentity } from './link-attempt.ts'
import { CLOSED_BY_OTHER, LinkConnection, type LinkHandler } from './link-connection.ts'
import { Hello, type LinkFrame, LinkRole, Proof, Relay } from './link-frames.ts'
import { LinkKey, WRONG_KEY } from './link-key.ts'

/** Handles a link after its hello. */
export interface LinkEnd {
  frame(frame: LinkFrame): void
  closed(): void
}

export interface LinkServerOptions extends Omit<LinkIdentity, 'role'> {
  /** The cluster key; empty: links need none. */
  readonly key: Secret
  readonly logger: Logger
  /** Default: refusals are only logged. */
  readonly audit?: Audit | undefined
  readonly runtime: Runtime
  gateway(connection: LinkConnection, hello: MessageOf<typeof Hello>): LinkEnd
  node(connection: LinkConnection, hello: MessageOf<typeof Hello>): LinkEnd
  /** Whether `link` is the link address of a member of the cluster. */
  isMember(link: string): boolean
}

/** Maximum number of links of one node: one for each gateway and each other node. */
const MAX_LINKS = 1_000
/** Backpressure for relayed connections: if more bytes than this wait on one side, the other side is not read. */
const MAX_UNSENT_BYTES = 1024 * 1024
/** Names and reasons may come from anybody who reaches the port, and are cut off in the log. */
const MAX_LOGGED = 500

export class LinkServer {
  readonly #options: LinkServerOptions
  readonly #server: ByteServer
  readonly #links = new Set<LinkConnection>()
  /** Both streams of each relayed connection. */
  readonly #relayed = new Set<ByteStream>()
  readonly #refusedLog = new RateLimited()

  constructor(options: LinkServerOptions) {
    this.#options = options
    this.#server = options.runtime.server((stream) => this.#accept(stream), MAX_LINKS)
  }

  /** Resolves with the address it listens on; rejects if it cannot listen. */
  listen(host: string, port: number): Promise<AddressInfo> {
    return this.#server.listen(port, host)
  }

  #accept(stream: ByteStream): void {
    const { logger, runtime, protocol, audit = NO_AUDIT, name } = this.#options
    const { remoteAddress: address = '', remotePort: port = 0 } = stream
    const from = formatAddress({ address, port })
    let end: LinkEnd | null = null
    let hello: MessageOf<typeof Hello> | null = null
    /** What the other side calls itself. */
    let who = ''
    const key = new LinkKey(this.#options.key, 'listener', this.#options.acceptedKey)
    const refuse = (reason: string) => {
      audit.record({ result: 'refused', action: 'link', subject: name, who, from, reason })
      connection.close(reason)
    }
    const handler: LinkHandler = {
      frame: (frame) => {
        if (end) return end.frame(frame)
        if (!hello && frame.type === Relay.code) return this.#relay(connection, stream, frame.link)
        if (frame.type === Hello.code) who = frame.name
        const refusal = hello ? refusalOfProof(frame, key) : this.#refusalOfHello(frame, key, connection.supports)
        if (refusal !== null) return refuse(refusal)
        if (frame.type === Hello.code) hello = frame
        if (frame.type === Proof.code || key.isUnsecured) end = this.#open(connection, hello!)
        else connection.send({ type: Proof.code, mac: key.proof })
      },
      closed: (reason) => {
        stopHelloTimer()
        this.#links.delete(connection)
        // A process that leaves before its hello has seen that it is in the wrong place, and logs that itself.
        if (!end && (hello || reason !== CLOSED_BY_OTHER))
          this.#refusedLog.pass(runtime.steady(), (held) => {
            const fields = { peer: address, name: who.slice(0, MAX_LOGGED), reason: reason.slice(0, MAX_LOGGED), held }
            const advice = 'If that process is one of yours, check its version, and its options cluster and clusterKey.'
            logger.warn({ ...fields, advice }, 'a link was closed before it was up')
          })
        end?.closed()
      }
    }
    const connection = new LinkConnection(stream, runtime, handler, protocol)
    const stopHelloTimer = runtime.timer(HELLO_MS, () => {
      if (!end) connection.close(`no hello within ${HELLO_MS} ms`)
    })
    this.#links.add(connection)
    this.#sendHello(connection, key.challenge)
  }

  /** Sent at once, so that a process of another cluster also learns that it is in the wrong place. */
  #sendHello(connection: LinkConnection, challenge: Buffer): void {
    const { cluster, name, writer, protocol } = this.#options
    connection.sendHello({ protocol: protocol.inUse, role: LinkRole.Node, cluster, name, writer, challenge })
  }

  /** Why the first frame of a link is refused; null if it is a hello of this cluster. */
  #refusalOfHello(frame: LinkFrame, key: LinkKey, supports: number): string | null {
    const { cluster, protocol } = this.#options
    if (frame.type !== Hello.code) return 'the first frame was not a hello'
    if (frame.cluster !== cluster) return `it belongs to cluster ${frame.cluster}`
    return (
      protocol.refusal(frame.protocol) ?? protocol.refusalOfOther(supports) ?? key.receiveChallenge(frame.challenge)
    )
  }

  #open(connection: LinkConnection, hello: MessageOf<typeof Hello>): LinkEnd {
    return hello.role === LinkRole.Gateway
      ? this.#options.gateway(connection, hello)
      : this.#options.node(connection, hello)
  }

  /** From now on, copies the bytes of each side to the other. The two ends do their own handshake. */
  #relay(connection: LinkConnection, near: ByteStream, link: string): void {
    const address = this.#options.isMember(link) ? parseAddress(link) : null
    if (!address) return connection.close(`no member has the address ${link}`)
    this.#links.delete(connection)
    connection.release((rest) => {
      const far = this.#options.runtime.connect(address)
      far.write(rest)
      this.#pipe(near, far)
      this.#pipe(far, near)
    })
  }

  #pipe(from: ByteStream, to: ByteStream): void {
    this.#relayed.add(from)
    from.on('data', (chunk) => {
      to.write(chunk)
      if (to.writableLength > MAX_UNSENT_BYTES) from.pause()
    })
    to.on('drain', () => from.resume())
    from.on('error', () => {})
    from.on('close', () => {
      this.#relayed.delete(from)
      to.destroy()
    })
  }

  close(): void {
    this.#server.close()
    for (const link of this.#links) link.close('this node stops')
    for (const stream of this.#relayed) stream.destroy()
  }
}

/** Why the frame after the hello is refused; null if it proves that the other side knows the cluster key. */
function refusalOfProof(frame: LinkFrame, key: LinkKey): string | null {
  if (frame.type !== Proof.code) return 'it does not prove that it knows the cluster key'
  return key.verify(frame.mac) ? null : WRONG_KEY
}
