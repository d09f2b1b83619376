// How the commands authenticate: a token from the access file, or the cluster's key.

import { authorization } from '../../../gateway/http/signature.ts'
import { bareSecret } from '../../../tc-core/base/secrets.ts'
import { invalid } from '../../system/invalid.ts'

export interface Credentials {
  readonly token?: string
  readonly key?: string
}

/** Flags win over variables. */
export function credentialsOf(
  { token, clusterKey }: { token?: string; clusterKey?: string },
  env: NodeJS.ProcessEnv
): Credentials {
  if (token !== undefined) return { token: tokenOf(token) }
  if (clusterKey === undefined && env.SEATA_TOKEN) return { token: tokenOf(env.SEATA_TOKEN) }
  return { key: clusterKey ?? env.SEATA_CLUSTER_KEY ?? '' }
}

/**
 * Refuses a token that is not printable ASCII. Otherwise `fetch` might refuse the header, and quote it in its error.
 */
function tokenOf(written: string): string {
  const token = bareSecret(written)
  if (/[^ -~]/.test(token)) throw invalid('the token has a line break or another character that no token has')
  return token
}

/** @param path the path as the process that checks the signature sees it */
export function headersOf(
  { token = '', key = '' }: Credentials,
  path: string,
  method = 'POST'
): Record<string, string> {
  if (token !== '') return { authorization: `Bearer ${token}` }
  return key === '' ? {} : { authorization: authorization(key, path, Date.now(), method) }
}
