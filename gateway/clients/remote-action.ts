// Recognizes the registration of a remote action. See tc-core/core/transactions/remote-actions.ts.
import type { Reader } from '../../tc-core/base/bytes.ts'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { BranchRegister } from '../../tc-core/wire/messages/index.ts'
import type { Pending } from './pending.ts'

const { branchType, resourceId } = BranchRegister.fields

/**
 * Whether the request registers a TCC branch for an action that its connection does not offer. Java's RM announces each
 * action of its own over every connection before it uses the action, so this does not depend on other gateways.
 * @param r positioned after the XID, and left there. Throws if the rest of the body cannot be read.
 */
export function isRemoteAction({ type, session, dialect }: Pending, r: Reader): boolean {
  if (type !== BranchRegister.code || !session.isRm || !session.workarounds.registersRemoteActions) return false
  const start = r.pos
  const isRemote = branchType.read(r, dialect) === BranchType.TCC && !session.resources.has(resourceId.read(r, dialect))
  r.pos = start
  return isRemote
}
