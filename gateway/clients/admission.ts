// Rules for Seata clients, as the gateway sees them: who may register, which resources clients may use, and how many
// transactions may begin.

import type { Reader } from '../../tc-core/base/bytes.ts'
import type { AnswerCode } from '../../tc-core/base/errors.ts'
import type { AnyMessage } from '../../tc-core/base/schema.ts'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { BranchRegister, GlobalLockQuery } from '../../tc-core/wire/messages/index.ts'
import { shownResource } from '../../tc-core/wire/shown-resource.ts'
import type { ClientSession } from './client-session.ts'
import type { Pending } from './pending.ts'
import type { LATER } from './registration.ts'

/** The error with which a begin is refused. */
export type Overload = readonly [AnswerCode, ...details: unknown[]]

export interface Admission {
  /**
   * Called before a client is registered. Returns why it is refused, or null. After LATER, `again` is called to
   * register it once more.
   */
  refuseRegistration(session: ClientSession, message: AnyMessage, again: () => void): string | null | typeof LATER
  /** Called before each begin. Returns the error with which it is refused, or null. */
  refuseBegin(session: ClientSession): Overload | null
  /**
   * Returns a test for the resources that a registered client may use; null if it may use all. The test records each
   * refusal.
   */
  resourcesOf(session: ClientSession): ((resourceId: string) => boolean) | null
}

const { branchType, resourceId } = BranchRegister.fields

/**
 * Returns the resource of a request, without secrets, if the access rules do not let the client use it. Such a client
 * must neither lock rows of that resource, nor ask whether they are locked.
 * @param r positioned after the XID, and left there. Throws if the rest of the body cannot be read.
 */
export function foreignResource(admission: Admission, request: Pending, r: Reader): string | null {
  const { dialect } = request
  if (request.type !== BranchRegister.code && request.type !== GlobalLockQuery.code) return null
  const mayUse = admission.resourcesOf(request.session)
  if (mayUse === null) return null
  const start = r.pos
  const type = branchType.read(r, dialect)
  const id = resourceId.read(r, dialect)
  r.pos = start
  // The steps of a saga have names of their own. They lock nothing, and only their application is called.
  return type === BranchType.SAGA || mayUse(id) ? null : shownResource(id)
}
