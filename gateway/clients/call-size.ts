// Finds branches whose commit or rollback would be too large for their RM to read. Their transaction could never end.
import { Reader } from '../../tc-core/base/bytes.ts'
import type { MessageOf } from '../../tc-core/base/schema.ts'
import type { BranchCall } from '../../tc-core/link/contract.ts'
import { BranchRegister, BranchReport, readBody } from '../../tc-core/wire/messages/index.ts'
import type { ClientSession } from './client-session.ts'
import type { Pending } from './pending.ts'

type Texts = Pick<BranchCall, 'xid' | 'resourceId' | 'applicationData'>

function bytesOf({ xid, resourceId, applicationData }: Texts): number {
  return Buffer.byteLength(xid) + Buffer.byteLength(resourceId) + Buffer.byteLength(applicationData)
}

export function canRead({ workarounds: { maxCallBytes } }: ClientSession, call: Texts): boolean {
  return maxCallBytes === null || bytesOf(call) <= maxCallBytes
}

/** Null unless the request would give a branch more data than its client can read. Throws if the body is unreadable. */
export function oversizedCall(pending: Pending): readonly [bytes: number, limit: number] | null {
  const { session, type } = pending
  const limit = session.workarounds.maxCallBytes
  if (limit === null || (type !== BranchRegister.code && type !== BranchReport.code)) return null
  const reader = new Reader(pending.bytes, pending.start, pending.end)
  const branch = readBody(reader, pending.dialect) as MessageOf<typeof BranchRegister>
  // Java's report replaces the data of a branch without naming its resource.
  const isUnnamed = branch.resourceId === '' && branch.applicationData !== ''
  const bytes = bytesOf(branch) + (isUnnamed ? session.longestResourceBytes : 0)
  if (bytes > limit) return [bytes, limit]
  session.longestResourceBytes = Math.max(session.longestResourceBytes, Buffer.byteLength(branch.resourceId))
  return null
}
