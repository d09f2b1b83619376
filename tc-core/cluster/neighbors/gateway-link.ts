// The node's end of a link from a gateway: receives requests and the resources of the gateway's RMs, and sends answers.
import type { Dialect } from '../../base/fields.ts'
import type { MessageOf } from '../../base/schema.ts'
import { type Client, type GatewayAddress, type LinkRequest, REFUSALS, type Refusal } from '../../link/contract.ts'
import type { LinkIdentity } from '../../link/link-attempt.ts'
import type { LinkConnection } from '../../link/link-connection.ts'
import * as f from '../../link/link-frames.ts'
import { splitResourceIds } from '../../wire/resource-list.ts'
import type { RmDirectory } from './rm-directory.ts'

export interface GatewayLinkOwner {
  readonly directory: RmDirectory
  request(request: LinkRequest): void
  /** An RM now serves these resources, so phase two need not wait for it any longer. */
  resources(resourceIds: readonly string[]): void
  /** The gateway has announced where clients reach it. */
  placeChanged(): void
  /** The gateway has sent its first frame: it did not only test this path, but uses it. */
  used(): void
}

export class GatewayLink {
  readonly name: string
  /** Identifies the gateway's process, from its hello. */
  readonly writer: bigint
  place: GatewayAddress | null = null
  readonly #connection: LinkConnection
  readonly #owner: GatewayLinkOwner
  readonly #clients = new Map<number, Client>()
  #isUsed = false

  constructor(
    { name, writer }: Pick<LinkIdentity, 'name' | 'writer'>,
    connection: LinkConnection,
    owner: GatewayLinkOwner
  ) {
    this.name = name
    this.writer = writer
    this.#connection = connection
    this.#owner = owner
  }

  /** The newest protocol that the gateway supports. */
  get supports(): number {
    return this.#connection.supports
  }

  /** See LinkConnection. */
  get aheadMs(): number | undefined {
    return this.#connection.aheadMs
  }

  /** See LinkConnection. */
  get isBehind(): boolean {
    return this.#connection.isBehind
  }

  send(frame: f.LinkFrame): void {
    this.#connection.send(frame)
  }

  frame(frame: f.LinkFrame): void {
    const { directory } = this.#owner
    if (!this.#isUsed) this.#owner.used()
    this.#isUsed = true
    switch (frame.type) {
      case f.Request.code:
        return this.#request(frame)
      case f.ClientKnown.code:
        this.#clients.set(frame.client, frame)
        return
      case f.ClientGone.code:
        this.#clients.delete(frame.client)
        return
      case f.Called.code:
        return directory.called(this, frame.id, frame.outcome, frame.text)
      case f.RmServes.code: {
        const resourceIds = splitResourceIds(frame.resourceIds)
        directory.serves(this, frame.clientId, resourceIds)
        return this.#owner.resources(resourceIds)
      }
      case f.GatewayAt.code: {
        const { transaction, control, direct, external } = frame
        const further = { ...(direct && { direct }), ...(external && { external }) }
        this.place = transaction === '' ? null : { name: this.name, transaction, control, ...further }
        return this.#owner.placeChanged()
      }
      case f.RmDrops.code:
        return directory.drops(this, frame.clientId, splitResourceIds(frame.resourceIds))
      case f.RmGone.code:
        return directory.gone(this, frame.clientId)
    }
  }

  #request(frame: MessageOf<typeof f.Request>): void {
    const client = this.#clients.get(frame.client)
    if (!client) return this.refuse(frame.id, 'unavailable')
    this.#owner.request(new RemoteRequest(this, client, frame))
  }

  refuse(id: number, reason: Refusal): void {
    this.send({ type: f.Refused.code, id, reason: REFUSALS.indexOf(reason) })
  }

  /** The gateway now uses another path, and sends the open requests of this one again there. */
  replaced(): void {
    this.#connection.close('the gateway has connected over another path')
  }

  hasClient(number: number): boolean {
    return this.#clients.has(number)
  }

  closed(): void {
    this.#clients.clear()
    this.#owner.directory.gatewayGone(this)
  }
}

class RemoteRequest implements LinkRequest {
  readonly client: Client
  readonly fragment: number
  readonly dialect: Dialect
  readonly codec: number
  bytes: Buffer
  readonly start = 0
  readonly end: number
  readonly proposed: string
  readonly idempotencyKey: bigint
  readonly isRetry: boolean
  readonly mayWait: boolean
  readonly isRemoteAction: boolean
  readonly waited: number
  readonly trace: string
  readonly origin: string
  readonly #id: number
  readonly #clientNumber: number
  readonly #gateway: GatewayLink

  constructor(gateway: GatewayLink, client: Client, frame: MessageOf<typeof f.Request>) {
    const { id, fragment, version, shortMsg, codec, body, proposed, idempotencyKey, attempt, waited, trace, origin } =
      frame
    this.#id = id
    this.#clientNumber = frame.client
    this.#gateway = gateway
    this.client = client
    this.fragment = fragment
    this.dialect = { version: version as Dialect['version'], shortMsg }
    this.codec = codec
    this.bytes = body
    this.end = body.length
    this.proposed = proposed
    this.idempotencyKey = idempotencyKey
    this.isRetry = attempt === f.Attempt.Retry
    this.mayWait = attempt === f.Attempt.MayWait
    this.isRemoteAction = proposed === f.REMOTE_ACTION
    this.waited = waited
    this.trace = trace
    this.origin = origin
  }

  get isAbandoned(): boolean {
    return !this.#gateway.hasClient(this.#clientNumber)
  }

  keep(): void {
    this.bytes = Buffer.from(this.bytes)
  }

  answer(body: Buffer): void {
    this.#gateway.send({ type: f.Answer.code, id: this.#id, body })
  }

  refuse(reason: Refusal): void {
    this.#gateway.refuse(this.#id, reason)
  }
}
