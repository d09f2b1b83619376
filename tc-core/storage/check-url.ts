// Finds mistakes in the URL of a store, without a connection to it.
import { createSecureContext } from 'node:tls'
import { SeataError } from '../base/errors.ts'
import { withoutLogin } from '../base/secrets.ts'
import { storeKindOf } from '../base/store-kinds.ts'
import { readTlsFiles, type TlsFiles } from './common/tls-files.ts'
import { readEtcdUrl } from './etcd/address.ts'
import { parseRedisUrl } from './redis/url.ts'
import { parseSqlUrl } from './sql/url.ts'

/** Throws SEATA_STORE_OPEN_FAILED. */
export function checkStoreUrl(url: string): void {
  const kind = storeKindOf(url)
  try {
    const sql = kind?.isSql && parseSqlUrl(url, 1)
    if (sql && sql.tlsMode !== 'disable') checkKeyPair(sql.tlsFiles)
    if (kind?.name === 'etcd') checkKeyPair(readEtcdUrl(url).tls)
    if (kind?.name === 'redis') checkKeyPair(parseRedisUrl(url).tls)
  } catch (error) {
    if (error instanceof SeataError) throw error
    throw new SeataError('SEATA_STORE_OPEN_FAILED', [withoutLogin(url), (error as Error).message])
  }
}

function checkKeyPair(files: TlsFiles | null): void {
  try {
    if (files?.cert) createSecureContext(readTlsFiles(files))
  } catch (error) {
    throw new Error(`cert and key must name a certificate and its key in PEM format (${(error as Error).message})`)
  }
}
