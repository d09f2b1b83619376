// A begin on its way to an upstream. It reports when it has an answer, because a group can only move when none of its
// begins is under way.
import { Reader } from '../../tc-core/base/bytes.ts'
import type { MessageOf } from '../../tc-core/base/schema.ts'
import type { LinkRequest, Refusal } from '../../tc-core/link/contract.ts'
import { type GlobalBeginResult, readBody } from '../../tc-core/wire/messages/index.ts'
import { WrappedRequest } from './wrapped-request.ts'

export class TrackedBegin extends WrappedRequest {
  /** Gets the XID; it is empty if no transaction began. */
  readonly #ended: (xid: string) => void

  constructor(begin: LinkRequest, ended: (xid: string) => void) {
    super(begin)
    this.#ended = ended
  }

  override answer(body: Buffer): void {
    const { xid } = readBody(new Reader(body), this.dialect) as MessageOf<typeof GlobalBeginResult>
    this.#ended(xid)
    super.answer(body)
  }

  override refuse(reason: Refusal): void {
    this.#ended('')
    super.refuse(reason)
  }
}
