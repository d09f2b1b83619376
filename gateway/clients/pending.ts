// A client's request while it waits for its answer.

import type { Dialect } from '../../tc-core/base/fields.ts'
import { invariant } from '../../tc-core/base/invariant.ts'
import type { BeginWait, Client, LinkRequest, Refusal } from '../../tc-core/link/contract.ts'
import { type Failure, failureIn } from '../../tc-core/wire/failure.ts'
import type { Header } from '../../tc-core/wire/frame.ts'
import { isSentInBackground } from '../../tc-core/wire/trailer.ts'
import type { ClientSession } from './client-session.ts'
import { isDecision } from './treatment.ts'
import { DECISION, ORDINARY, UNATTENDED, type WaitPolicy } from './wait-policy.ts'

/** What a request tells its trace on its way. Times are Unix ms, by default now. */
export interface RequestSteps {
  /** The traceparent for the node; empty if it is not known. */
  readonly traceparent: string
  readonly traceId: string
  /** The traceparent in the client's answer; undefined if the request is not traced. */
  readonly clientTraceparent: string | undefined
  /** The request is sent to its fragment, for the first time or again. */
  sent(now?: number): void
  hop(node: string, fragment: number, now?: number): void
  refused(reason: Refusal, now?: number): void
  delayed(wait: BeginWait, fragment: number, now?: number): void
  parked(fragment: number, now?: number): void
  /**
   * @param failure null if the request succeeded
   * @param answer the result that the client gets; null if it gets none
   */
  end(failure: { type: string; message: string } | null, answer: Buffer | null): void
}

/** The body of a frame, decompressed, with its type code in front. */
export interface Body {
  readonly bytes: Buffer
  readonly start: number
  readonly end: number
}

/** A merged request: it collects the answers of its parts. */
export interface Envelope {
  /** The answers of several parts leave together. */
  readonly isJoint?: boolean
  answer(part: number, body: Buffer): void
}

/** The gateway as a pending request sees it. */
export interface PendingOwner {
  /** See GatewayOptions. */
  readonly outageWait: number
  /** Derives the key from a request's number in this gateway. No other request of any gateway has the same key. */
  idempotencyKeyOf(number: number): bigint
  /** Whether the gateway knows this fragment. */
  exists(fragment: number): boolean
  refused(pending: Pending, reason: Refusal): void
  /** A full fragment has refused the begin. Returns false if no other one is asked. */
  beginElsewhere(pending: Pending): boolean
  /** Whether the request should be parked instead of failing, because the failure comes from an outage. */
  outwaits(pending: Pending, failure: Failure): boolean
  /** Called instead of `answered` when a request ends that no client waits for. */
  dropped(pending: Pending): void
  /** Returns the answer as the client must get it. */
  corrected?(pending: Pending, answer: Buffer): Buffer
  answered(pending: Pending, failure: Failure | null, answer: Buffer): void
}

const NONE: readonly number[] = []

/**
 * Who has the request. It has one holder at a time, and only that holder acts on it.
 *
 *   state       holder                                      next state
 *   `routing`   the gateway, which chooses the next step    any other
 *   `sent`      an upstream, until it answers or refuses    `routing`
 *   `parked`    routing/park.ts                             `routing`
 *   `ended`     none: it is answered, or its client gone    `routing`, if a rollback goes on without its client
 */
export type PendingState = 'routing' | 'sent' | 'parked' | 'ended'

export class Pending implements LinkRequest {
  // What the client has sent.
  readonly session: ClientSession
  readonly client: Client
  /** Protocol version of the request's frame, and of the answer's. */
  readonly version: 0 | 1 | 2
  /** Dialect of `bytes`, after any conversion from another serializer. */
  readonly dialect: Dialect
  readonly codec: number
  readonly compressor: number
  /** The id of the frame. */
  readonly id: number
  readonly type: number
  /** The client has gone on without the answer, so the time until then is nobody's wait. */
  readonly isInBackground: boolean
  /** The client's traceparent; empty if it sent none or tracing is off. */
  readonly traceparent: string
  /** The merged request that this is a part of; null if the request has its own frame. */
  readonly envelope: Envelope | null
  readonly part: number
  /** When the request arrived (ms). */
  readonly arrivedAt: number
  /** The same with fractions of a millisecond, for durations. */
  readonly arrivedAtExact: number
  bytes: Buffer
  start: number
  end: number
  #isKept = false

  // Its route, which is chosen again only if the request was certainly not executed.
  fragment = -1
  /** The fragment that the XID names, if the gateway does not know it and asks another one; otherwise -1. */
  unknown = -1
  /** For a begin under load control: the fragment of its name. Otherwise -1. */
  listedAt = -1
  /** The request's number in this gateway, from which its idempotency key follows. */
  number = 0
  proposed = ''
  mayWait = false
  isRemoteAction = false
  policy: WaitPolicy

  // What its attempts have shown so far.
  isRetry = false
  /** When the request was last sent to a fragment (ms); 0 if never. */
  sentAt = 0
  waited = 0
  /**
   * Since when the request has waited for a leader (ms). The time that a leader spent on ending the transaction does
   * not count.
   */
  waitingSince: number
  /** Set while the request waits for the fragment that guards its rows, and not for its own. */
  lockHome: number | undefined = undefined
  /** The fragments that were too full for this begin. */
  refusedBy: readonly number[] = NONE
  wasParked = false

  // Its trace.
  /** Null if the request is not traced. */
  spans: RequestSteps | null = null
  /** The XID, kept for a span that is made afterwards. */
  xid = ''
  origin = ''

  #state: PendingState = 'routing'
  readonly #owner: PendingOwner

  constructor(
    session: ClientSession,
    dialect: Dialect,
    header: Omit<Header, 'messageType'>,
    type: number,
    body: Body,
    merged: { envelope: Envelope; part: number } | null,
    owner: PendingOwner
  ) {
    this.session = session
    this.client = session.client!
    this.version = header.version
    this.dialect = dialect
    this.codec = header.codec
    this.compressor = header.compressor
    this.id = header.id
    this.traceparent = header.traceparent ?? ''
    this.type = type
    this.isInBackground = session.isOwnClient && isSentInBackground(type, body)
    this.policy = isDecision(type) ? DECISION : ORDINARY
    this.bytes = body.bytes
    this.start = body.start
    this.end = body.end
    this.envelope = merged?.envelope ?? null
    this.part = merged?.part ?? 0
    this.arrivedAt = this.waitingSince = session.receivedAt
    this.arrivedAtExact = session.receivedAtExact
    this.#owner = owner
  }

  /** Hands the request from one holder to the next. */
  move(from: PendingState, to: PendingState): void {
    invariant(this.#state === from, 'only the holder of a request hands it on', this.#state)
    this.#state = to
  }

  /** An outcome comes from the upstream that has the request, or from the gateway itself. */
  #takeBack(): void {
    if (this.#state === 'sent') this.move('sent', 'routing')
    invariant(this.#state === 'routing', 'each attempt of a request has one outcome', this.#state)
  }

  /** Computed on demand: most requests never need it. */
  get idempotencyKey(): bigint {
    return this.#owner.idempotencyKeyOf(this.number)
  }

  /** The fragment that must serve before the request is sent again. */
  get awaited(): number {
    return this.lockHome ?? this.fragment
  }

  get patience(): number {
    return this.policy.patience ?? this.#owner.outageWait
  }

  get isUnattended(): boolean {
    return this.policy === UNATTENDED
  }

  get isAbandoned(): boolean {
    return this.session.closed
  }

  get trace(): string {
    return this.spans?.traceparent ?? ''
  }

  get isDirect(): boolean {
    return this.trace === this.spans?.clientTraceparent
  }

  hop(node: string): void {
    this.spans?.hop(node, this.fragment)
  }

  delayed(wait: BeginWait): void {
    this.spans?.delayed(wait, this.fragment)
  }

  /** Whether the gateway knows the fragment that the XID names. If not, it is noted in `unknown`. */
  names(fragment: number): boolean {
    const isKnown = this.#owner.exists(fragment)
    this.unknown = isKnown ? -1 : fragment
    return isKnown
  }

  /**
   * The request went to another fragment, and the gateway has since learned of the one that its XID names. The other
   * fragment's answer then says nothing of the transaction.
   */
  get hasMoved(): boolean {
    return this.unknown >= 0 && this.#owner.exists(this.unknown)
  }

  answer(body: Buffer): void {
    this.#takeBack()
    if (this.hasMoved) return this.refuse('moved')
    const failure = failureIn(body, this.dialect, this.client.version)
    if (failure?.code === 'SEATA_TOO_MANY_TRANSACTIONS' && this.#owner.beginElsewhere(this)) return
    if (failure && this.#owner.outwaits(this, failure)) return this.refuse('unavailable')
    this.move('routing', 'ended')
    if (this.isUnattended) return this.#owner.dropped(this)
    this.session.answered()
    this.spans?.end(failure && { type: failure.exception, message: failure.message }, body)
    this.#owner.answered(this, failure, body)
    const told = this.#owner.corrected?.(this, body) ?? body
    if (this.envelope) this.envelope.answer(this.part, told)
    else this.session.answer(this, told, this.#clientTraceparent)
  }

  refuse(reason: Refusal): void {
    this.#takeBack()
    // A node knows the fragment that the XID names, and the gateway does not yet: wait instead of asking again at once.
    const isEarly = reason === 'moved' && this.unknown >= 0 && !this.#owner.exists(this.unknown)
    this.#owner.refused(this, isEarly ? 'unavailable' : reason)
  }

  /** The traceparent for the answer. Only clients that sent one get one. */
  get #clientTraceparent(): string {
    return this.traceparent === '' ? '' : (this.spans?.clientTraceparent ?? this.traceparent)
  }

  /** Sends this body instead of the client's. */
  replaceBody(body: Buffer): void {
    this.#isKept = true
    this.bytes = Buffer.from(body)
    this.start = 0
    this.end = body.length
  }

  /** Copies the body, so that a long wait does not hold all the input that arrived with it. */
  keep(): void {
    if (!this.#isKept) this.replaceBody(this.bytes.subarray(this.start, this.end))
  }
}
