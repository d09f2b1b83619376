// With what the commands prove who calls: a token from the access file, or the cluster's key.

import { authorization } from '../../../gateway/http/signature.ts'
import { bareSecret } from '../../../tc-core/base/secrets.ts'
import { invalid } from '../../system/invalid.ts'

export interface Credentials {
  readonly token?: string
  readonly key?: string
}

export const CREDENTIAL_OPTIONS = { token: { type: 'string' }, 'cluster-key': { type: 'string' } } as const

export const CREDENTIAL_HELP = `  --token TEXT         your token, if there are logins (SEATA_TOKEN)
  --cluster-key TEXT   or the cluster's key, if it has one (SEATA_CLUSTER_KEY)
`

/** Flags win over variables. */
export function credentialsOf(
  { token, 'cluster-key': key }: Readonly<Record<string, unknown>>,
  env: NodeJS.ProcessEnv
): Credentials {
  if (token !== undefined) return { token: tokenOf(String(token)) }
  if (key === undefined && env.SEATA_TOKEN) return { token: tokenOf(env.SEATA_TOKEN) }
  return { key: String(key ?? env.SEATA_CLUSTER_KEY ?? '') }
}

/** `fetch` would refuse a header with other characters, and quote it. */
function tokenOf(written: string): string {
  const token = bareSecret(written)
  if (/[^ -~]/.test(token)) throw invalid('the token has a line break or another character that no token has')
  return token
}

/** @param path at the process that checks it */
export function headersOf(
  { token = '', key = '' }: Credentials,
  path: string,
  method = 'POST'
): Record<string, string> {
  if (token !== '') return { authorization: `Bearer ${token}` }
  return key === '' ? {} : { authorization: authorization(key, path, Date.now(), method) }
}

/** Why an answer has the status 401, and what helps. */
export async function unauthorized(response: Response): Promise<string> {
  const { error, login } = (await response.json().catch(() => ({}))) as { error?: string; login?: unknown }
  const hint = login === undefined ? 'give it with --cluster-key' : 'give a token with --token, or in SEATA_TOKEN'
  return `${error ?? 'HTTP 401'}: ${hint}`
}
