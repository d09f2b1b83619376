// Turns a URL whose parameters the packages pg and mysql2 do not understand, such as a JDBC URL, into their options.

import { withoutJdbc } from '../../../tc-core/base/store-kinds.ts'
import { readTlsFiles } from '../../../tc-core/storage/common/tls-files.ts'
import { parseSqlUrl } from '../../../tc-core/storage/sql/url.ts'

/** The options to try, in order: JDBC's drivers connect without TLS if it is only preferred and the server has none. */
export function jdbcOptions(url: string, isPostgres: boolean): { readonly password: string }[] {
  const address = parseSqlUrl(withoutJdbc(url), isPostgres ? 5432 : 3306)
  const { servers, user, password, database, tlsMode, tlsFiles, allowPublicKeyRetrieval } = address
  if (servers.length > 1) throw new Error('name only the primary server in the URL')
  const schema = new URLSearchParams(url.split('?')[1]).get('currentSchema')
  const searchPath = schema ? ` -c search_path=${schema.replace(/[\s\\]/g, '\\$&')}` : ''
  const login = {
    ...servers[0],
    user,
    password,
    database,
    ...(isPostgres && { options: address.options + searchPath })
  }
  const plain = { ...login, ssl: false, ...(allowPublicKeyRetrieval && { allowPublicKeyRetrieval }) }
  if (tlsMode === 'disable') return [plain]
  const identity =
    tlsMode === 'verify-full' ? { host: login.host, verifyIdentity: true } : { checkServerIdentity: () => undefined }
  const ssl = {
    ...readTlsFiles(tlsFiles),
    ...address.minTls,
    rejectUnauthorized: tlsMode.startsWith('verify'),
    ...identity
  }
  const encrypted = { ...login, ssl }
  return tlsMode === 'prefer' ? [encrypted, plain] : [encrypted]
}

export function lacksTls({ code, message }: NodeJS.ErrnoException): boolean {
  return code === 'HANDSHAKE_NO_SSL_SUPPORT' || message.includes('does not support SSL')
}
