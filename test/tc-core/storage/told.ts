// What operators must be told about each kind of failure of a store.
import { listOf } from '../../../plugin/problems/list.ts'
import { findProblems } from '../../../plugin/problems/rules.ts'
import { asTrouble, type StoreFailure } from '../../../tc-core/base/store-failure.ts'
import { UNOPENED } from '../../../tc-core/cluster/stores/store-health.ts'
import type { Storage } from '../../../tc-core/storage/common/port.ts'

export const TOLD = {
  full: /^The store is full: .*(defragment etcd|Raise maxmemory|Free space).*maxOutcomes/,
  login: /^The store refuses the login: .*password has not expired/,
  certificate: /^The store cannot be used, because a certificate is refused: .*ca, cert and key/,
  'read-only': /^The store takes no writes: .*(Make it writable|folder)/,
  locked: /^The store is locked: .*holds the lock/,
  unreachable: /^The store does not answer: .*network/
}

/** For how long the certificate of the store's only server is still valid. */
export async function certificateDays(storage: Storage): Promise<number | undefined> {
  const { certificateStart: start, certificateEnd: end } = (await storage.members!()!).flat()[0] ?? {}
  return start && end && Math.round((end - Date.now()) / 86_400_000)
}

/** The title and the advice. */
export function toldOf(url: string, failure: StoreFailure): string {
  const [problem] = listOf(findProblems({ stores: [{ ...UNOPENED, url, ...asTrouble(failure) }] }))
  return `${problem!.title}: ${problem!.advice}`
}
