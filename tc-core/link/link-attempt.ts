// One attempt to open a link: connects to a node, directly or through a relay, and exchanges hellos. The link is up
// when both sides have accepted each other's hello.

import type { Address } from '../base/address.ts'
import type { Explained } from '../base/open-socket.ts'
import type { Runtime } from '../base/runtime.ts'
import type { MessageOf } from '../base/schema.ts'
import type { Secret } from '../base/secrets.ts'
import { CONNECT_MS, LINK_UP_MS } from './failover-times.ts'
import { CLOSED_BY_OTHER, LinkConnection, type LinkHandler } from './link-connection.ts'
import { Hello, type LinkFrame, type LinkRole, Proof, Relay } from './link-frames.ts'
import { LinkKey, WRONG_KEY } from './link-key.ts'
import type { Protocol } from './protocol.ts'

/** What a process tells about itself in its hello. */
export interface LinkIdentity {
  readonly role: (typeof LinkRole)[keyof typeof LinkRole]
  readonly cluster: string
  readonly name: string
  /** A random number, new at every start of the process. */
  readonly writer: bigint
  /** The cluster key. Empty or undefined: the cluster has none. */
  readonly key?: Secret
  /** Another key that is accepted too; empty or undefined if there is none. */
  readonly acceptedKey?: string
  readonly protocol: Protocol
}

export interface AttemptOptions {
  readonly identity: LinkIdentity
  readonly runtime: Runtime
  /** Where to connect: to the node or to the relay. */
  readonly address: Address
  /** `host:port` of the node. */
  readonly link: string
  /** The name of the node, if it is known. */
  readonly node: string | undefined
  /** `host:port` of the relay, which then listens at `address`. Undefined: connect directly. */
  readonly relay: string | undefined
}

export interface AttemptHandler {
  /** The other side said hello and belongs to the same cluster. */
  up(hello: MessageOf<typeof Hello>): void
  /** Called only while the link is up. */
  frame(frame: LinkFrame): void
  /** The link is up, but nothing arrives. Repeated with every heartbeat until something arrives. */
  quiet(): void
  /** The connection was refused: no process listens there. */
  refused(): void
  /** A process listens there, but it does not belong to this cluster. */
  foreign(reason: string): void
  /** Called once, whether the link was up or not. */
  closed(reason: string): void
}

const HANGS_UP =
  'it closes the connection at once, as it does if it needs TLS, refuses our certificate, or is down behind a proxy'

export class Attempt {
  readonly relay: string | undefined
  readonly connection: LinkConnection
  isUp = false
  /** Why a process that listens there has not said hello; empty if that is not known. */
  failure = ''
  readonly #identity: LinkIdentity
  readonly #node: string | undefined
  readonly #handler: AttemptHandler
  readonly #key: LinkKey
  #hello: MessageOf<typeof Hello> | null = null

  constructor({ identity, runtime, address, link, node, relay }: AttemptOptions, handler: AttemptHandler) {
    this.relay = relay
    this.#identity = identity
    this.#node = node
    this.#handler = handler
    const stream = runtime.connect(address)
    const destroyAfter = (ms: number) =>
      runtime.timer(ms, () => this.isUp || stream.destroy(new Error(`no connection within ${ms} ms`)))
    const stopConnectTimer = destroyAfter(CONNECT_MS)
    const stopUpTimer = destroyAfter(LINK_UP_MS)
    let isSilent = false
    stream.on('connect', () => {
      stopConnectTimer()
      isSilent = true
    })
    stream.on('error', (error) => {
      const isReset = error.code === 'ECONNRESET' || error.code === 'EPIPE'
      this.failure = (error as Explained).explanation ?? (isSilent && isReset ? HANGS_UP : '')
      if (error.code === 'ECONNREFUSED' && relay === undefined) handler.refused()
    })
    // The relay sends its own hello before it reads that it only has to relay. Skip that one.
    let hellosOfRelay = relay === undefined ? 0 : 1
    this.#key = new LinkKey(identity.key ?? '', 'dialler', identity.acceptedKey)
    const linkHandler: LinkHandler = {
      frame: (frame) => {
        if (this.isUp) return handler.frame(frame)
        isSilent = false
        if (frame.type === Hello.code && hellosOfRelay-- <= 0) this.#receiveHello(frame)
        else if (frame.type === Proof.code) this.#receiveProof(frame.mac)
      },
      quiet: () => this.isUp && handler.quiet(),
      closed: (reason) => {
        stopConnectTimer()
        stopUpTimer()
        if (isSilent && reason === CLOSED_BY_OTHER) this.failure = HANGS_UP
        handler.closed(reason)
      }
    }
    this.connection = new LinkConnection(stream, runtime, linkHandler, identity.protocol)
    if (relay !== undefined) this.connection.send({ type: Relay.code, link })
    if (node === undefined) this.#sendHello()
  }

  #sendHello(): void {
    const { role, cluster, name, writer, protocol } = this.#identity
    const { challenge } = this.#key
    this.connection.sendHello({ protocol: protocol.inUse, role, cluster, name, writer, challenge })
  }

  #receiveHello(hello: MessageOf<typeof Hello>): void {
    const { cluster, protocol } = this.#identity
    if (hello.cluster !== cluster) return this.#reject(`it belongs to cluster ${hello.cluster}`)
    if (this.#node !== undefined) {
      // Two nodes have one address, or one was replaced. If the expected node counted as alive, it would get leads
      // although it cannot be reached.
      if (hello.name !== this.#node) return this.#reject(`node ${hello.name} listens there`)
      // Our hello is sent only after that check, because the other side takes a node that says hello and leaves for
      // dead.
      this.#sendHello()
    }
    const refusal =
      protocol.refusal(hello.protocol) ??
      protocol.refusalOfOther(this.connection.supports) ??
      this.#key.receiveChallenge(hello.challenge)
    if (refusal !== null) return this.#reject(refusal)
    this.#hello = hello
    if (this.#key.isUnsecured) this.#markUp(hello)
  }

  #receiveProof(mac: Buffer): void {
    const isRight = this.#key.verify(mac)
    // Our proof is sent even if theirs is wrong, so that the other side learns why there is no link.
    this.connection.send({ type: Proof.code, mac: this.#key.proof })
    if (!this.#hello || !isRight) return this.#reject(WRONG_KEY)
    this.#markUp(this.#hello)
  }

  #markUp(hello: MessageOf<typeof Hello>): void {
    this.isUp = true
    this.#handler.up(hello)
  }

  #reject(reason: string): void {
    this.#hello = null
    this.connection.close(reason)
    this.#handler.foreign(reason)
  }
}
