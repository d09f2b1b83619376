// Opens a store by its URL.

import { SeataError } from '../base/errors.ts'
import { withoutLogin } from '../base/secrets.ts'
import { STORAGE_URLS, type Storage } from './common/port.ts'

/**
 * Rejects with SEATA_STORE_OPEN_FAILED. Creates the directory if it does not exist. Opening etcd or Redis is retried for 5 s; `signal` stops the
 * retries, and the attempt in progress ends within 1 s.
 */
export async function openStorage(url: string, signal?: AbortSignal): Promise<Storage> {
  const [scheme, ...rest] = url.split(':')
  const address = rest.join(':')
  // Only the engine in use is loaded: LMDB has a native library, and each client costs 0.2 s and 30 MB.
  if (scheme === 'sqlite' && address !== '') return (await import('./sqlite/sqlite.ts')).openSqlite(address)
  if (scheme === 'memory') return (await import('./memory.ts')).openMemory()
  if (scheme === 'lmdb' && address !== '') return (await import('./lmdb/lmdb.ts')).openLmdb(address)
  if (scheme === 'redis' || scheme === 'rediss')
    return (await import('./redis/redis.ts')).openRedis(url, undefined, signal)
  if (scheme === 'etcd' || scheme === 'etcds') return (await import('./etcd/etcd.ts')).openEtcd(url, signal)
  // The store of another process of this machine: only for our own processes, so it is not among STORAGE_URLS.
  if (scheme === 'shared') return (await import('./shared/client.ts')).openShared(address)
  throw new SeataError('SEATA_STORE_OPEN_FAILED', [withoutLogin(url), `a store is one of ${STORAGE_URLS.join(', ')}`])
}
