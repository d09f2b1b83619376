// What seata-go needs that other clients do not. It sends each message over any of its connections, and registers its
// resources only once in its life. See also workarounds.ts.
import { Reader } from '../../tc-core/base/bytes.ts'
import type { Dialect } from '../../tc-core/base/fields.ts'
import { MAX_ALL_RESOURCES_BYTES, MAX_RESOURCES_BYTES, MAX_TEXT_BYTES } from '../../tc-core/base/limits.ts'
import type { MessageOf } from '../../tc-core/base/schema.ts'
import { BranchType, SAGA_NAME_PREFIX } from '../../tc-core/wire/messages/codes.ts'
import { type BranchRegister, GlobalBegin, readBody } from '../../tc-core/wire/messages/index.ts'
import { parseVersion } from '../../tc-core/wire/messages/version.ts'
import type { ResourceList } from '../../tc-core/wire/resource-list.ts'
import { bytesOfList, splitResourceIds } from '../../tc-core/wire/resource-list.ts'
import { endsTransaction } from './treatment.ts'

/** What every release of seata-go says in RegisterRM. */
const RM_VERSION = parseVersion('1.5.2')

/**
 * Whether a request on a connection that has only seen RegisterRM is from seata-go. Java's RM of that version neither
 * begins nor ends transactions.
 */
export function revealsGo(version: number, type: number): boolean {
  return version === RM_VERSION && (type === GlobalBegin.code || endsTransaction(type))
}

/**
 * The resource of a BranchRegister, in parts, if its connection does not serve it yet and it fits within the limits.
 * @param allBytes the size of the resources of all connections
 */
export function unregisteredResource(
  { bytes, start, end, dialect }: { bytes: Buffer; start: number; end: number; dialect: Dialect },
  served: ResourceList,
  allBytes: number
): string[] {
  const { branchType, resourceId } = readBody(new Reader(bytes, start, end), dialect) as MessageOf<
    typeof BranchRegister
  >
  // The steps of a saga have names of their own, which access rules do not check.
  if (branchType === BranchType.SAGA || served.has(resourceId) || Buffer.byteLength(resourceId) > MAX_TEXT_BYTES)
    return []
  const more = bytesOfList(resourceId)
  const fits = served.bytes + more <= MAX_RESOURCES_BYTES && allBytes + more <= MAX_ALL_RESOURCES_BYTES
  return fits ? splitResourceIds(resourceId) : []
}

/** Seata's server looks for timeouts once a second. */
const LEAST_SAGA_MS = 1_000

/**
 * seata-go 2.1 takes a saga's milliseconds for nanoseconds, so 30 minutes arrive as 1 ms. Null if the begin is fine.
 */
export function withTimeForSaga(begin: MessageOf<typeof GlobalBegin>): MessageOf<typeof GlobalBegin> | null {
  const isTooShort = begin.timeout < LEAST_SAGA_MS && begin.transactionName.startsWith(SAGA_NAME_PREFIX)
  return isTooShort ? { ...begin, timeout: LEAST_SAGA_MS } : null
}
