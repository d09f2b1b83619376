// Passes the requests of services on to the coordinator, over the gateway's own client.
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { clientClosed, SeataError } from '../client/common/errors.ts'
import { Running } from '../client/common/running.ts'
import type { ClientParts } from '../client/instance/client.ts'
import type { Verdict } from '../client/transactions/transaction.ts'
import type { Participant } from './participant.ts'

/** All requests reject with a SeataError. */
export class ServiceRequests {
  readonly #client: ClientParts
  readonly #participants: ReadonlyMap<string, Participant>
  readonly #provesEnds: boolean
  readonly #running = new Running<Promise<unknown>>()
  #isStopping = false

  /**
   * @param provesEnds whether the coordinator answers `Finished` only if that is certain. Our nodes do, and Java
   * servers do not
   */
  constructor(client: ClientParts, participants: ReadonlyMap<string, Participant>, provesEnds: boolean) {
    this.#client = client
    this.#participants = participants
    this.#provesEnds = provesEnds
  }

  async begin(name: string, timeout: number, traceparent: string): Promise<string> {
    if (this.#isStopping) throw clientClosed()
    return this.#track(this.#client.transactions.requests.begin(name, timeout, traceparent))
  }

  async register(xid: string, name: string, applicationData: string, traceparent: string): Promise<bigint> {
    const participant = this.#participants.get(name)
    if (!participant?.endpoint)
      throw new SeataError('SEATA_REFUSED', `the file of participants does not name ${name}`, { xid })
    const branch = { xid, branchType: BranchType.TCC, resourceId: participant.id, applicationData }
    return this.#track(this.#client.resources.register(branch, traceparent))
  }

  commit(xid: string, traceparent: string): Promise<Verdict> {
    return this.#track(this.#client.transactions.requests.commit(xid, traceparent))
  }

  rollback(xid: string, traceparent: string): Promise<Verdict> {
    return this.#track(this.#client.transactions.requests.rollback(xid, traceparent))
  }

  async status(xid: string): Promise<Verdict> {
    const verdict = await this.#track(this.#client.transactions.requests.status(xid))
    // A status request does not tell how a finished transaction ended. A late decision is answered with that outcome,
    // and can change nothing.
    return verdict.status === GlobalStatus.Finished && this.#provesEnds ? this.rollback(xid, '') : verdict
  }

  /** Refuses new transactions, and resolves when no request is under way. */
  stop(): Promise<void> {
    this.#isStopping = true
    return this.#running.ended()
  }

  #track<T>(request: Promise<T>): Promise<T> {
    this.#running.set(request, request)
    return request.finally(() => this.#running.delete(request))
  }
}
