// SAGA: the state machine engine at the RM runs the transaction. Phase two is one call for the whole transaction, not
// one for each step. saga-engine.ts handles what the engine answers and reports.
import { anyClientOf } from '../../wire/client-id.ts'
import { BranchType, SAGA_NAME_PREFIX, statusName } from '../../wire/messages/codes.ts'
import type { Pass, Session } from '../model/global-session.ts'
import type { Release } from '../model/release.ts'
import type { Context } from '../step/context.ts'
import { retryLater, skipIfBusy } from './pass.ts'

export function isSaga({ branches, transactionName }: Pick<Session, 'branches' | 'transactionName'>): boolean {
  const first = branches[0]
  return first ? first.branchType === BranchType.SAGA : transactionName.startsWith(SAGA_NAME_PREFIX)
}

/** The resource under which the engine of an application's sagas is called. */
export function engineOf(owner: Pick<Session, 'applicationId' | 'transactionServiceGroup'>): string {
  return `${owner.applicationId}#${owner.transactionServiceGroup}`
}

/** Sends one call to any RM of `application#group`. Its application data is the transaction's status. */
export function startSaga(f: Context, session: Session, pass: Pass, release: Release): void {
  if (skipIfBusy(f, pass, session)) return retryLater(f, session)
  pass.outstanding++
  session.isTried = true
  f.calls.start(
    session,
    pass,
    null,
    {
      xid: session.xid,
      kind: pass.kind,
      branchId: -1n,
      branchType: BranchType.SAGA,
      resourceId: engineOf(session),
      clientId: anyClientOf(session.applicationId),
      applicationData: statusName(session.status),
      anyApplication: true
    },
    release
  )
  pass.called = true
}
