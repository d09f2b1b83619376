// Knows which gateway reaches which RM, as the gateways report it, and sends phase-two calls there.

import { SlotMap } from '../../base/collections.ts'
import { type BranchCall, CALL_FAILURES, type CallDone } from '../../link/contract.ts'
import { Call, type LinkFrame } from '../../link/link-frames.ts'
import { type Rm, RmSearch } from '../../link/rm-search.ts'
import { ResourceList } from '../../wire/resource-list.ts'

/** A link to a gateway. */
export interface CallTarget {
  send(frame: LinkFrame): void
}

interface PendingCall {
  readonly gateway: CallTarget
  readonly call: BranchCall
  /** The call was sent to another gateway before, which did not reach the RM. */
  readonly isRetry: boolean
  readonly done: CallDone
  readonly until: number
}

/** An RM connection, as reported by a gateway. */
class ServedResources implements Rm {
  readonly gateway: CallTarget
  readonly clientId: string
  readonly resources = new ResourceList()
  readonly usable = true

  constructor(gateway: CallTarget, clientId: string) {
    this.gateway = gateway
    this.clientId = clientId
  }
}

const MAX_ID = 0x7fff_ffff
/** How long a call is kept (ms). The gateway keeps it for less time, and reports its outcome. */
const KEEP_MS = 660_000

export class RmDirectory {
  /** Calls for which no RM was connected. No gateway sees them. */
  undelivered = 0
  readonly #now: () => number
  readonly #served = new Map<CallTarget, Map<string, ServedResources>>()
  /** The latest report wins: a client that has moved is reached over its new gateway. */
  readonly #rms = new RmSearch<ServedResources>()
  readonly #pending = new SlotMap<number, PendingCall>()
  #lastId = 0

  constructor(now: () => number) {
    this.#now = now
  }

  /** Calls that wait for an answer. */
  get size(): number {
    return this.#pending.size
  }

  serves(gateway: CallTarget, clientId: string, resourceIds: readonly string[]): void {
    const rms = this.#served.getOrInsertComputed(gateway, () => new Map())
    const rm = rms.getOrInsertComputed(clientId, () => new ServedResources(gateway, clientId))
    this.#rms.add(rm, resourceIds)
  }

  drops(gateway: CallTarget, clientId: string, resourceIds: readonly string[]): void {
    const rm = this.#served.get(gateway)?.get(clientId)
    if (rm) this.#rms.drop(rm, resourceIds)
  }

  /** Reports of other links stay: a gateway may already have a new link while frames of the old one still arrive. */
  gone(gateway: CallTarget, clientId: string): void {
    const rms = this.#served.get(gateway)
    const rm = rms?.get(clientId)
    if (!rm) return
    rms!.delete(clientId)
    this.#rms.remove(rm)
  }

  /** The link to a gateway is down: the outcome of its calls is unknown. */
  gatewayGone(gateway: CallTarget): void {
    for (const rm of this.#served.get(gateway)?.values() ?? []) this.#rms.remove(rm)
    this.#served.delete(gateway)
    for (const [id, pending] of [...this.#pending]) if (pending.gateway === gateway) this.#take(id)?.done('no-answer')
  }

  applicationsOffering(resourceId: string): readonly string[] {
    return this.#rms.applicationsOffering(resourceId)
  }

  call(call: BranchCall, done: CallDone): void {
    const gateway = this.#rms.find(call)?.gateway
    if (!gateway) {
      this.undelivered++
      return void done('not-connected')
    }
    this.#send({ gateway, call, isRetry: false, done, until: this.#now() + Math.max(call.timeout, KEEP_MS) })
  }

  #send(pending: PendingCall): void {
    const { gateway, call } = pending
    do this.#lastId = this.#lastId === MAX_ID ? 1 : this.#lastId + 1
    while (this.#pending.has(this.#lastId))
    const id = this.#lastId
    this.#pending.set(id, pending)
    gateway.send({ type: Call.code, trace: '', ...call, id, kind: call.kind === 'commit' ? 0 : 1 })
  }

  /**
   * Handles the outcome of a call, encoded as in the frame `called`. A gateway that is stopping may report only now
   * that the RM is not connected any more. The RM has not received the call then, so it goes to another gateway that
   * reaches the RM.
   * @param text the RM's message
   */
  called(gateway: CallTarget, id: number, outcome: number, text = ''): void {
    if (this.#pending.get(id)?.gateway !== gateway) return
    const pending = this.#take(id)!
    const known = outcome >= 0 ? outcome : (CALL_FAILURES[-1 - outcome] ?? 'no-answer')
    const other = known === 'not-connected' && !pending.isRetry ? this.#rms.find(pending.call)?.gateway : undefined
    if (other && other !== gateway) this.#send({ ...pending, gateway: other, isRetry: true })
    else pending.done(known, text)
  }

  #take(id: number): PendingCall | undefined {
    const pending = this.#pending.get(id)
    this.#pending.delete(id)
    return pending
  }

  /** Gives up calls without an outcome. Gateways of earlier versions never report some outcomes. */
  sweep(): void {
    const now = this.#now()
    for (const [id, pending] of this.#pending) if (pending.until <= now) this.#take(id)!.done('no-answer')
  }
}
