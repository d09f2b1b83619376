// The registration of a branch at Java servers in db or redis mode. These do not lock a transaction while they add a
// branch, so they may add one that holds rows after the transaction has rolled back, when a move has already found
// nothing to wait for. So around a move, the RM gets the branch only if the transaction is still open once the branch
// is stored. Otherwise it does not commit its change, and the rows do not matter.
import { Reader } from '../../tc-core/base/bytes.ts'
import type { MessageOf } from '../../tc-core/base/schema.ts'
import type { LinkRequest } from '../../tc-core/link/contract.ts'
import { statusQuery } from '../../tc-core/link/own-requests.ts'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { type BranchRegister, readBody } from '../../tc-core/wire/messages/index.ts'
import { readResult, succeeded } from '../java/java-answer.ts'
import type { JavaUpstream } from '../java/java-upstream.ts'
import type { GroupAssignments } from './group-assignments.ts'
import { WrappedRequest } from './wrapped-request.ts'

export class CheckedRegistration extends WrappedRequest {
  readonly #servers: JavaUpstream
  readonly #assignments: GroupAssignments
  /** The id of the last move that had finished when the registration was sent. */
  readonly #after: string | undefined

  constructor(registration: LinkRequest, servers: JavaUpstream, assignments: GroupAssignments) {
    super(registration)
    this.#servers = servers
    this.#assignments = assignments
    this.#after = assignments.state?.finished
  }

  override answer(body: Buffer): void {
    const { state } = this.#assignments
    if (!succeeded(body) || (!state?.move && state?.finished === this.#after)) return super.answer(body)
    const request = readBody(new Reader(this.bytes, this.start, this.end), this.dialect)
    const { xid, branchType } = request as MessageOf<typeof BranchRegister>
    if (branchType !== BranchType.AT) return super.answer(body)
    const result = Buffer.from(body)
    const refuse = () => this.refuse('uncertain')
    const answer = (status: Buffer) =>
      succeeded(status) && readResult(status).globalStatus === GlobalStatus.Begin ? super.answer(result) : refuse()
    this.#servers.request(statusQuery(xid, { answer, refuse }))
  }
}
