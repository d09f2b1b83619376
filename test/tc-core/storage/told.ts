// What operators must be told about each kind of failure of a store.
import { listOf } from '../../../plugin/problems/list.ts'
import { findProblems } from '../../../plugin/problems/rules.ts'
import { asTrouble, type StoreFailure } from '../../../tc-core/base/store-failure.ts'
import { UNOPENED } from '../../../tc-core/cluster/stores/store-health.ts'

export const TOLD = {
  full: /^The store is full: .*(defragment etcd|Raise maxmemory|Free space).*maxOutcomes/,
  login: /^The store refuses the login: .*password has not expired/,
  certificate: /^The store cannot be used, because a certificate is refused: .*ca, cert and key/,
  'read-only': /^The store takes no writes: .*(Make it writable|folder)/,
  locked: /^The store is locked: .*holds the lock/,
  unreachable: /^The store does not answer: .*network/
}

/** The title and the advice. */
export function toldOf(url: string, failure: StoreFailure): string {
  const [problem] = listOf(findProblems({ stores: [{ ...UNOPENED, url, ...asTrouble(failure) }] }))
  return `${problem!.title}: ${problem!.advice}`
}
