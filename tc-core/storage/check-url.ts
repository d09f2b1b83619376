// Finds mistakes in the URL of a store, without a connection to it.
import { SeataError } from '../base/errors.ts'
import { withoutLogin } from '../base/secrets.ts'
import { storeKindOf } from '../base/store-kinds.ts'
import { readEtcdUrl } from './etcd/address.ts'
import { parseRedisUrl } from './redis/url.ts'
import { parseSqlUrl } from './sql/url.ts'

/** Throws SEATA_STORE_OPEN_FAILED. */
export function checkStoreUrl(url: string): void {
  const kind = storeKindOf(url)
  try {
    if (kind?.isSql) parseSqlUrl(url, 1)
    if (kind?.name === 'etcd') readEtcdUrl(url)
    if (kind?.name === 'redis') parseRedisUrl(url)
  } catch (error) {
    if (error instanceof SeataError) throw error
    throw new SeataError('SEATA_STORE_OPEN_FAILED', [withoutLogin(url), (error as Error).message])
  }
}
