// The gateway's link to one node: requests and their answers, phase-two calls and their outcomes.

import { SlotMap } from '../../tc-core/base/collections.ts'
import type { Runtime } from '../../tc-core/base/runtime.ts'
import {
  CALL_FAILURES,
  type CallDone,
  type Client,
  type GatewayAddress,
  type LinkRequest,
  REFUSALS
} from '../../tc-core/link/contract.ts'
import type { LinkIdentity } from '../../tc-core/link/link-attempt.ts'
import { type DialHandler, DialledLink } from '../../tc-core/link/link-dial.ts'
import * as f from '../../tc-core/link/link-frames.ts'
import { fragmentOf } from '../../tc-core/wire/xid.ts'
import { type ClusterView, parseView } from './cluster-view.ts'

export interface NodeLinkOwner {
  readonly identity: LinkIdentity
  readonly runtime: Runtime
  /**
   * The name that a node must have among its members before this gateway uses it; undefined if any node will do. A
   * peer on a copy of a store has the key and the addresses of the original's peers, but only its own store names it.
   */
  memberNeededAt(node: string): string | undefined
  /** The link is up. The node knows nothing of this gateway yet. */
  up(link: NodeLink): void
  down(link: NodeLink, reason: string): void
  /** The process at this address does not belong to the cluster. */
  foreign(link: NodeLink, reason: string): void
  leadsChanged(link: NodeLink): void
  loadsChanged(link: NodeLink): void
  /** The link has a new view, or has turned out to be refused. */
  reported(link: NodeLink): void
  gatewaysChanged(): void
  /** `host:port` of another node that may reach a node which this gateway does not reach. */
  relayFor(link: NodeLink): string | undefined
  call(link: NodeLink, call: Extract<f.LinkFrame, { type: typeof f.Call.code }>, done: CallDone): void
}

const MAX_ID = 0x7fff_ffff

/** Frames have 32 bits for an id, so ids begin again at 1, and skip those that are still in use. */
export function idAfter(last: number, used: { has(id: number): boolean }): number {
  let id = last
  do id = id === MAX_ID ? 1 : id + 1
  while (used.has(id))
  return id
}
/** Requests in flight to one node; more are parked. */
const MAX_REQUESTS = 100_000
/**
 * Maximum number of bytes that wait for the node to read them, far below the limit at which a link is closed. A request
 * may take at most half of what is left, so large requests wait and others hardly notice.
 */
const MAX_WAITING_BYTES = 32 * 1024 * 1024

export class NodeLink {
  /** The node's name, known after its hello. */
  node = ''
  /** The gateways that have a link to this node, as the node reports. */
  gateways: readonly GatewayAddress[] = []
  /** The cluster as the node has reported it last. */
  view: ClusterView | null = null
  /** The last attempt found no process, or one that does not belong to the cluster. */
  isRefused = false
  /** The fragments that the node leads and serves, as it reports, with the term of each. */
  terms: ReadonlyMap<number, number> = new Map()
  /** The load of these fragments, as the node has sampled it last. Nodes of the first release do not report it. */
  loads: ReadonlyMap<number, f.FragmentLoad> = new Map()
  readonly #owner: NodeLinkOwner
  readonly #link: DialledLink
  #requests = new SlotMap<number, LinkRequest>()
  #lastId = 0
  readonly #clients = new Map<Client, number>()
  readonly #clientNumbers = new Set<number>()
  #lastClient = 0
  /** How often the link came up. */
  #connects = 0
  /**
   * Set while the node has not named the member that `memberNeededAt` demands. `frames` has the node's last frame of
   * each type.
   */
  #unproven: { readonly node: string; readonly frames: Map<number, f.LinkFrame> } | null = null

  constructor(address: string, owner: NodeLinkOwner) {
    this.#owner = owner
    const handler: DialHandler = {
      up: ({ name }) => {
        this.#unproven = { node: name, frames: new Map() }
        if (owner.memberNeededAt(name) === undefined) this.#up()
      },
      frame: (frame) => (this.#unproven ? this.#lookForProof(frame) : this.#frame(frame)),
      down: (reason) => this.#unproven || this.#down(reason),
      refused: () => this.#refused(),
      foreign: (reason) => {
        owner.foreign(this, reason)
        this.#refused()
      },
      findRelay: () => owner.relayFor(this)
    }
    this.#link = new DialledLink(address, owner.identity, owner.runtime, handler)
  }

  /** The cluster that the node belongs to: see ClusterView. */
  get born(): string {
    return this.view?.born ?? ''
  }

  get address(): string {
    return this.#link.address
  }

  /** The share of the time in which the node was busy (percent); null unless it leads fragments and has said so. */
  get busy(): number | null {
    const [load] = this.loads.values()
    return this.isUp && load ? load.busy : null
  }

  /** Requests that the node has not answered yet. */
  get waiting(): number {
    return this.#requests.size
  }

  get trouble(): DialledLink['trouble'] {
    return this.#link.trouble
  }

  /** See LinkConnection. */
  get aheadMs(): number | undefined {
    return this.#link.aheadMs
  }

  get isUp(): boolean {
    return this.#link.isUp && !this.#unproven
  }

  /** The link is up, but nothing arrives. */
  get isQuiet(): boolean {
    return this.#link.isQuiet
  }

  /** The node that relays this link; undefined if it is direct. */
  get relay(): string | undefined {
    return this.#link.relay
  }

  #lookForProof(frame: f.LinkFrame): void {
    const { node, frames } = this.#unproven!
    frames.set(frame.type, frame)
    const needed = this.#owner.memberNeededAt(node)
    if (frame.type === f.View.code && parseView(frame.json).members.some(({ name }) => name === needed)) this.#up()
  }

  #up(): void {
    const { node, frames } = this.#unproven!
    this.#unproven = null
    this.#connects++
    this.node = node
    this.isRefused = false
    this.#owner.up(this)
    for (const frame of frames.values()) if (this.isUp) this.#frame(frame)
  }

  #refused(): void {
    this.isRefused = true
    this.#owner.reported(this)
  }

  #frame(frame: f.LinkFrame): void {
    switch (frame.type) {
      case f.Answer.code:
        return this.#remove(frame.id)?.answer(frame.body)
      case f.Refused.code:
        return this.#remove(frame.id)?.refuse(REFUSALS[frame.reason] ?? 'lost')
      case f.Leads.code:
        this.terms = new Map(frame.list.map(({ fragment, mark }) => [fragment, mark]))
        return this.#owner.leadsChanged(this)
      case f.Loads.code: {
        const list = JSON.parse(frame.json) as f.FragmentLoad[]
        this.loads = new Map(list.map((load) => [load.fragment, load]))
        return this.#owner.loadsChanged(this)
      }
      case f.Gateways.code:
        this.gateways = JSON.parse(frame.json) as GatewayAddress[]
        return this.#owner.gatewaysChanged()
      case f.View.code:
        this.view = parseView(frame.json)
        return this.#owner.reported(this)
      case f.Call.code:
        return this.#call(frame)
    }
  }

  send(frame: f.LinkFrame): void {
    this.#link.send(frame)
  }

  /** Returns false if the request cannot be sent now. */
  request(request: LinkRequest): boolean {
    if (!this.isUp || this.#requests.size >= MAX_REQUESTS) return false
    if (2 * (request.end - request.start) > MAX_WAITING_BYTES - this.#link.unsent) return false
    request.keep()
    request.hop?.(this.node)
    this.#lastId = idAfter(this.#lastId, this.#requests)
    this.#requests.set(this.#lastId, request)
    const { fragment, isRetry, waited, codec, idempotencyKey, proposed, dialect, trace = '', origin = '' } = request
    this.send({
      type: f.Request.code,
      id: this.#lastId,
      client: this.#clientNumber(request.client),
      fragment,
      attempt: isRetry ? f.Attempt.Retry : request.mayWait ? f.Attempt.MayWait : f.Attempt.First,
      waited,
      version: dialect.version,
      shortMsg: dialect.shortMsg,
      codec,
      idempotencyKey,
      proposed: request.isRemoteAction ? f.REMOTE_ACTION : proposed,
      trace,
      origin,
      body: request.bytes.subarray(request.start, request.end)
    })
    return true
  }

  #clientNumber(client: Client): number {
    let number = this.#clients.get(client)
    if (number !== undefined) return number
    number = this.#lastClient = idAfter(this.#lastClient, this.#clientNumbers)
    this.#clientNumbers.add(number)
    this.#clients.set(client, number)
    this.send({ type: f.ClientKnown.code, client: number, ...client })
    return number
  }

  clientGone(client: Client): void {
    const number = this.#clients.get(client)
    if (number === undefined) return
    this.#clients.delete(client)
    this.#clientNumbers.delete(number)
    this.send({ type: f.ClientGone.code, client: number })
  }

  #call(frame: Extract<f.LinkFrame, { type: typeof f.Call.code }>): void {
    const connects = this.#connects
    // The closure must not hold the frame: a call may wait for minutes, and its application data may be large.
    const { id, xid } = frame
    this.#owner.call(this, frame, (outcome, text = '') => {
      // A restarted node numbers its calls from 1 again, so this outcome would belong to another call.
      if (!this.isUp || connects !== this.#connects) return false
      const number = typeof outcome === 'number' ? outcome : -1 - CALL_FAILURES.indexOf(outcome)
      this.send({ type: f.Called.code, id, outcome: number, text })
      // A leader that transfers the lead still waits for the outcome for a moment. One that has stopped does not, and
      // the new leader has to be told.
      return this.terms.has(fragmentOf(xid))
    })
  }

  #remove(id: number): LinkRequest | undefined {
    const request = this.#requests.get(id)
    this.#requests.delete(id)
    return request
  }

  /** Another node leads the fragment now. Answers of this node no longer count, so the requests are retried there. */
  giveUp(fragment: number): void {
    for (const [id, request] of this.#requests) {
      if (request.fragment !== fragment) continue
      this.#requests.delete(id)
      request.refuse('lost')
    }
  }

  #down(reason: string): void {
    this.terms = this.loads = new Map()
    this.gateways = []
    this.#clients.clear()
    this.#clientNumbers.clear()
    const lost = [...this.#requests.values()]
    this.#requests = new SlotMap()
    this.#owner.down(this, reason)
    for (const request of lost) request.refuse('lost')
  }

  close(): void {
    this.#link.close()
  }
}
