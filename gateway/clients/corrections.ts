// Applies the workarounds of a connection to its requests, and to the answers that depend on earlier requests.

import { Reader, Writer } from '../../tc-core/base/bytes.ts'
import type { AnyMessage, MessageOf } from '../../tc-core/base/schema.ts'
import { MAY_BE_LATE, TELL_COMMITTED } from '../../tc-core/wire/messages/codes.ts'
import {
  BranchRegister,
  type GlobalBegin,
  GlobalRollback,
  GlobalStatus,
  isBadBody,
  readBody,
  writeBody
} from '../../tc-core/wire/messages/index.ts'
import { unregisteredResource, withTimeForSaga } from './go-client.ts'
import { GoRollbacks } from './go-rollbacks.ts'
import type { Pending } from './pending.ts'
import type { RmRegistry } from './registration.ts'
import type { RmCalls } from './rm-calls.ts'
import { Rollbacks } from './rollbacks.ts'

type Owner = Pick<RmRegistry, 'rmServes'> & { readonly phaseTwo: RmCalls; readonly hasJavaServers: boolean }

export class Corrections {
  readonly #owner: Owner
  readonly #rollbacks = new Rollbacks(() => this.#owner.hasJavaServers)
  readonly #goRollbacks = new GoRollbacks()
  readonly #scratch = new Writer(256)

  constructor(owner: Owner) {
    this.#owner = owner
  }

  begin(pending: Pending): void {
    if (!pending.session.workarounds.shortensSagas) return
    try {
      const begin = readBody(new Reader(pending.bytes, pending.start, pending.end), pending.dialect)
      const longer = withTimeForSaga(begin as MessageOf<typeof GlobalBegin>)
      if (longer) this.#replace(pending, longer)
    } catch (error) {
      // An unreadable begin goes on unchanged, and its fragment refuses it.
      if (!isBadBody(error)) throw error
    }
  }

  /** Throws if the body is unreadable. */
  request(pending: Pending, xid: string): void {
    const { registersOnce, wantsCommitted, needsSilence } = pending.session.workarounds
    if (pending.type === BranchRegister.code && registersOnce) this.#adoptResource(pending)
    if (pending.type === GlobalStatus.code && wantsCommitted) this.#addWish(pending, xid, TELL_COMMITTED)
    if (pending.type === GlobalRollback.code && needsSilence) this.#addWish(pending, xid, MAY_BE_LATE)
  }

  answer(pending: Pending, answer: Buffer): Buffer {
    const { needsSilence, afterOwnRollback } = pending.session.workarounds
    if (needsSilence) return this.#goRollbacks.corrected(pending, answer)
    return afterOwnRollback ? this.#rollbacks.corrected(pending, answer) : answer
  }

  /** Adds the branch's resource to the connection, because a client that registers a branch can also end it. */
  #adoptResource(pending: Pending): void {
    const { session } = pending
    const parts = unregisteredResource(pending, session.resources, this.#owner.phaseTwo.rms.bytes)
    if (parts.length > 0 && !session.closed) this.#owner.rmServes(session, parts)
  }

  #addWish(pending: Pending, xid: string, extraData: string): void {
    const request = { type: pending.type, xid, extraData }
    this.#replace(pending, request)
  }

  #replace(pending: Pending, request: AnyMessage): void {
    this.#scratch.pos = 0
    writeBody(this.#scratch, request, pending.dialect)
    pending.replaceBody(this.#scratch.written)
  }
}
