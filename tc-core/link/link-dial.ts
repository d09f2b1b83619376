// The dialling end of a link. It keeps the link up, dials again when it is down, and uses a relay while the node cannot
// be reached directly.

import { parseAddress } from '../base/address.ts'
import type { Runtime } from '../base/runtime.ts'
import type { MessageOf } from '../base/schema.ts'
import { backoff } from '../base/timing.ts'
import { REDIAL_MAX_MS } from './failover-times.ts'
import { Attempt, type LinkIdentity } from './link-attempt.ts'
import type { Hello, LinkFrame } from './link-frames.ts'

export interface DialHandler {
  /** The other side said hello and belongs to the same cluster. */
  up(hello: MessageOf<typeof Hello>): void
  frame(frame: LinkFrame): void
  /** The link was up and is now down. */
  down(reason: string): void
  /** The connection was refused: the process that listened there is gone. */
  refused(): void
  /**
   * A process listens there, but it does not belong to this cluster. Dialling goes on; each reason is reported once.
   */
  foreign(reason: string): void
  /**
   * Finds a node that can relay the link, as `host:port`; undefined if there is none. Called when the other side cannot
   * be reached directly.
   */
  findRelay?(): string | undefined
}

const REDIAL_MIN_MS = 20
/** While a relay is in use, the direct connection is tried this often (ms). */
const DIRECT_RETRY_MS = 10_000

export class DialledLink {
  readonly address: string
  readonly #node: string | undefined
  readonly #identity: LinkIdentity
  readonly #runtime: Runtime
  readonly #handler: DialHandler
  /** The link in use, or the attempt to open it. */
  #attempt: Attempt | null = null
  /**
   * A second attempt to reach the same node: over a relay while nothing arrives on a direct link, or directly while a
   * relay is in use. It replaces the current link once it is up.
   */
  #alternative: Attempt | null = null
  #up = false
  #closing = false
  #failures = 0
  #foreign = ''
  #failure = ''
  #timer: (() => void) | null = null
  #useRelayNext = false

  /**
   * @param address `host:port`
   * @param node the name of the node, if it is known; a process with another name is refused
   */
  constructor(address: string, identity: LinkIdentity, runtime: Runtime, handler: DialHandler, node?: string) {
    this.address = address
    this.#node = node
    this.#identity = identity
    this.#runtime = runtime
    this.#handler = handler
    this.#dial()
  }

  /** See LinkConnection. */
  get aheadMs(): number | undefined {
    return this.#up ? this.#attempt!.connection.aheadMs : undefined
  }

  get isUp(): boolean {
    return this.#up
  }

  /**
   * Why the process at the address was refused at the last attempt that reached one; empty if it was not, or is gone.
   */
  get refusal(): string {
    return this.#foreign
  }

  /** Why there is no link although a process listens there, for operators. */
  get trouble(): { readonly linkTrouble?: string } {
    const linkTrouble = this.#failure || this.#foreign
    return this.#up || linkTrouble === '' ? {} : { linkTrouble }
  }

  /** Time since the last data from the other side (ms); Infinity while the link is down. */
  get silence(): number {
    return this.#up ? this.#attempt!.connection.silence : Number.POSITIVE_INFINITY
  }

  /** The newest protocol that the other side supports; 0 while the link is down. */
  get supports(): number {
    return this.#up ? this.#attempt!.connection.supports : 0
  }

  /** Bytes that the other side has not accepted yet. */
  get unsent(): number {
    return this.#attempt?.connection.unsent ?? 0
  }

  /** The link is up, but nothing arrives. */
  get isQuiet(): boolean {
    return this.#up && this.#attempt!.connection.isQuiet
  }

  /** `host:port` of the relay; undefined if the link is direct or down. */
  get relay(): string | undefined {
    return this.#up ? this.#attempt!.relay : undefined
  }

  #dial(): void {
    this.#attempt = this.#startAttempt(this.#useRelayNext ? this.#handler.findRelay?.() : undefined)
  }

  #startAttempt(relay: string | undefined): Attempt | null {
    const address = parseAddress(relay ?? this.address)
    if (!address) {
      this.#reportForeign('not a valid HOST:PORT')
      return null
    }
    const options = {
      identity: this.#identity,
      runtime: this.#runtime,
      address,
      link: this.address,
      node: this.#node,
      relay
    }
    const attempt: Attempt = new Attempt(options, {
      up: (hello) => this.#attemptUp(attempt, hello),
      frame: (frame) => attempt === this.#attempt && this.#handler.frame(frame),
      quiet: () => this.#tryRelay(),
      refused: () => {
        if (attempt !== this.#attempt) return
        this.#foreign = ''
        this.#handler.refused()
      },
      foreign: (reason) => this.#closing || this.#reportForeign(reason),
      closed: (reason) => this.#attemptClosed(attempt, reason)
    })
    return attempt
  }

  /**
   * Nothing arrives. If the node is frozen, another node will soon lead its fragments. If only the network between us
   * is cut, a relay can reach it.
   */
  #tryRelay(): void {
    const relay = this.#handler.findRelay?.()
    if (relay !== undefined && this.relay === undefined) this.#alternative ??= this.#startAttempt(relay)
  }

  #attemptUp(attempt: Attempt, hello: MessageOf<typeof Hello>): void {
    if (attempt === this.#alternative && !this.#switchTo(attempt)) return
    this.#foreign = this.#failure = ''
    this.#up = true
    this.#failures = 0
    this.#timer?.()
    if (attempt.relay !== undefined) this.#tryDirect()
    this.#handler.up(hello)
  }

  /** The alternative attempt is up. Returns false if the current link has recovered by now; then it stays in use. */
  #switchTo(other: Attempt): boolean {
    const former = this.#attempt!
    this.#alternative = null
    if (other.relay !== undefined && !former.connection.isQuiet) {
      other.connection.close('the direct connection works again')
      return false
    }
    this.#attempt = other
    const reason = other.relay === undefined ? 'it can be reached directly' : 'nothing arrives, and a relay works'
    former.connection.close(reason)
    this.#markDown(reason)
    return true
  }

  /** Tries the direct connection at once, because the other side may only just have started, and then at intervals. */
  #tryDirect(): void {
    this.#alternative ??= this.#startAttempt(undefined)
    this.#timer = this.#runtime.timer(DIRECT_RETRY_MS, () => this.#tryDirect())
  }

  #reportForeign(reason: string): void {
    if (reason === this.#foreign) return
    this.#foreign = reason
    this.#handler.foreign(reason)
  }

  /** @param waitMs see LinkConnection.send */
  send(frame: LinkFrame, waitMs = 0): void {
    if (this.#up) this.#attempt!.connection.send(frame, waitMs)
  }

  #attemptClosed(attempt: Attempt, reason: string): void {
    if (attempt === this.#alternative) this.#alternative = null
    if (attempt !== this.#attempt) return
    if (attempt.relay === undefined) this.#failure = attempt.failure
    const wasUp = this.#up
    this.#useRelayNext = wasUp ? attempt.connection.isQuiet : !this.#useRelayNext
    this.#timer?.()
    // The alternative attempt may be up in a moment, so wait for it before dialling again.
    this.#attempt = this.#alternative
    this.#alternative = null
    if (!this.#closing && !this.#attempt) {
      const ms = wasUp ? 0 : backoff(++this.#failures, REDIAL_MIN_MS, REDIAL_MAX_MS)
      this.#timer = this.#runtime.timer(ms, () => this.#dial())
    }
    if (wasUp) this.#markDown(reason)
  }

  #markDown(reason: string): void {
    this.#up = false
    this.#handler.down(reason)
  }

  close(): void {
    this.#closing = true
    this.#timer?.()
    this.#alternative?.connection.close('this side stops')
    this.#attempt?.connection.close('this side stops')
  }
}
