// A service whose request has failed keeps the transaction from committing, although another application decides it.
//
// The service cannot simply ask for a rollback. That would undo the branches of its callers while they still work, and
// they could not pass its refusal on. So it adds a branch that cannot be committed, and that needs no phase two.
import { MAX_TEXT_BYTES } from '../../base/limits.ts'
import type { MessageOf } from '../../base/schema.ts'
import { inline } from '../../base/texts.ts'
import { BranchStatus, BranchType, GlobalStatus, statusName } from '../../wire/messages/codes.ts'
import type { BranchReport } from '../../wire/messages/index.ts'
import { MAX_REASON, VETO } from '../../wire/own-client.ts'
import { BranchAdded, BranchChanged } from '../model/effects.ts'
import type { Session } from '../model/global-session.ts'
import type { Request } from '../model/inputs.ts'
import { mustNotCommit } from '../model/modes.ts'
import { note } from '../model/notes.ts'
import { failure, success } from '../step/answers.ts'
import type { Context } from '../step/context.ts'
import { decisionOf } from '../step/direction.ts'
import { keeps } from '../step/rules.ts'
import { isSaga } from './saga.ts'

type Report = MessageOf<typeof BranchReport>

export function isVeto({ branchId, resourceId }: Report): boolean {
  return branchId === VETO.branchId && resourceId === VETO.resourceId
}

/**
 * A success promises that the transaction will never commit. The engine of a saga decides whatever its branches say.
 */
export function veto(f: Context, request: Request, message: Report, session: Session): void {
  const { xid, status, branches } = session
  const isOpen = status === GlobalStatus.Begin
  if (isSaga(session) || (!isOpen && decisionOf(session) !== 'rollback')) {
    const refusal = failure(message, request.client, 'SEATA_GLOBAL_NOT_ACTIVE', [xid, statusName(status)])
    return f.reply(request, refusal, 'confirmed')
  }
  const isVetoed = branches.some((branch) => branch.resourceId === VETO.resourceId && mustNotCommit(branch))
  if (isOpen && !isVetoed) addBranch(f, request, message, session)
  f.reply(request, success(message, {}), keeps(f, 'logged-veto') ? 'confirmed' : 'now')
}

/**
 * The limits on branches and memory do not apply, because they may be the very cause of the failure. A transaction has
 * only one such branch, and it is small.
 */
function addBranch(f: Context, { client }: Request, { xid, applicationData }: Report, session: Session): void {
  const branchId = f.newBranchId()
  const status = BranchStatus.PhaseOne_PrepareFailed
  f.emit({
    type: BranchAdded.code,
    xid,
    branchId,
    branchType: BranchType.TCC,
    resourceId: VETO.resourceId,
    clientId: Buffer.byteLength(client.clientId) <= MAX_TEXT_BYTES ? client.clientId : '',
    lockKey: '',
    applicationData: inline(applicationData, MAX_REASON),
    rowsLocked: false,
    homes: [],
    idempotencyKey: 0n
  })
  session.branches.at(-1)!.since = f.now - session.beginTime
  f.emit({ type: BranchChanged.code, xid, branchId, status, applicationData: '' })
  note(f, session, 'report', { branchId, status })
}
