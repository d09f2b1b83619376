// Forwards answers of RMs to calls that another process made: one that was killed since, or another gateway behind the
// same address. They go to the leader of their transaction.

import { Writer } from '../../tc-core/base/bytes.ts'
import { OWN_DIALECT } from '../../tc-core/base/fields.ts'
import type { Upstream } from '../../tc-core/link/contract.ts'
import { BranchStatus, BranchType, Codec } from '../../tc-core/wire/messages/codes.ts'
import { BranchReport, writeBody } from '../../tc-core/wire/messages/index.ts'
import type { ClientSession } from './client-session.ts'
import { Pending, type PendingOwner } from './pending.ts'
import type { BranchAnswer } from './rm-calls.ts'

/** Maximum number per connection on the way to leaders. More are dropped, and the leaders repeat their calls. */
const MAX_STRAY_ANSWERS = 100

interface StrayTarget extends PendingOwner {
  dispatch(pending: Pending): void
}

const HEADER = { version: OWN_DIALECT.version, codec: Codec.Seata, compressor: 0, id: 0 }

/** Sends the answer like a request of this connection, except that no client waits for the result. */
export function forwardStrayAnswer(
  session: ClientSession,
  answer: BranchAnswer,
  target: StrayTarget,
  upstream: Pick<Upstream, 'javaServers'>
): void {
  const { xid, branchId, branchStatus } = answer
  const isPhaseTwo =
    branchStatus >= BranchStatus.PhaseTwo_Committed &&
    branchStatus <= BranchStatus.PhaseTwo_RollbackFailed_XAER_NOTA_Retryable
  // A saga is called as a whole, without a branch id.
  if (!session.client || !isPhaseTwo || branchId <= 0n || session.strayAnswers >= MAX_STRAY_ANSWERS) return
  // Only our own nodes understand such a report. A Java server would replace the branch's application data.
  if (upstream.javaServers?.fragmentOf(xid, session.client) !== undefined) return
  const writer = new Writer(128)
  const report = { type: BranchReport.code, xid, branchId, branchStatus, branchType: BranchType.AT }
  writeBody(writer, report, OWN_DIALECT)
  session.strayAnswers++
  session.addRequests(1)
  const envelope = { answer: () => void session.strayAnswers-- }
  const body = { bytes: writer.bytes, start: 0, end: writer.pos }
  // The client did not send this request and is not told of a failure, so it is not counted.
  const owner: PendingOwner = {
    idempotencyKeyOf: (number) => target.idempotencyKeyOf(number),
    exists: (fragment) => target.exists(fragment),
    refused: (pending, reason) => target.refused(pending, reason),
    beginElsewhere: () => false,
    outageWait: target.outageWait,
    outwaits: () => false,
    dropped: () => {},
    answered: () => {}
  }
  target.dispatch(new Pending(session, OWN_DIALECT, HEADER, BranchReport.code, body, { envelope, part: 0 }, owner))
}
