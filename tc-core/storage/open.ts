// Opens a store by its URL.

import { SeataError } from '../base/errors.ts'
import { withoutLogin } from '../base/secrets.ts'
import { placeOf, STORE_FORMS, type StoreName, storeKindOf } from '../base/store-kinds.ts'
import { untraced, withUntracedMethods } from '../base/untraced.ts'
import type { Storage } from './common/port.ts'

/** Only the engine in use is loaded: LMDB has a native library, and each client costs 0.2 s and 30 MB. */
const ENGINES: Record<StoreName, (url: string, signal?: AbortSignal) => Promise<Storage>> = {
  sqlite: async (url) => (await import('./sqlite/sqlite.ts')).openSqlite(placeOf(url)),
  lmdb: async (url) => (await loadLmdb(url)).openLmdb(placeOf(url)),
  memory: async () => (await import('./memory.ts')).openMemory(),
  // A node opens its managed etcd by its address. Any other caller gets the engine's error, which says how to write an
  // address.
  managedEtcd: (url, signal) => ENGINES.etcd(url, signal),
  etcd: async (url, signal) => (await import('./etcd/etcd.ts')).openEtcd(url, signal),
  redis: async (url, signal) => (await import('./redis/redis.ts')).openRedis(url, undefined, signal),
  mysql: async (url, signal) => (await import('./sql/sql.ts')).openSql('mysql', url, signal),
  postgres: async (url, signal) => (await import('./sql/sql.ts')).openSql('postgres', url, signal)
}

/**
 * Rejects with SEATA_STORE_OPEN_FAILED. Creates the directory if it does not exist. Opening etcd or Redis is retried
 * for 5 s; `signal` stops the retries, and the attempt in progress ends within 1 s.
 */
export async function openStorage(url: string, signal?: AbortSignal): Promise<Storage> {
  // The store of another process of this machine. It is only for our own processes, so it is not in the table.
  if (url.startsWith('shared:')) return (await import('./shared/client.ts')).openShared(placeOf(url))
  const kind = storeKindOf(url)
  if (kind && (kind.place === 'nothing' || placeOf(url) !== ''))
    return withUntracedMethods(await untraced(() => ENGINES[kind.name](url, signal)), ['lane', 'profile', 'primary'])
  throw new SeataError('SEATA_STORE_OPEN_FAILED', [withoutLogin(url), `a store is one of ${STORE_FORMS}`])
}

/** The package may be missing, or only its native library for this platform. */
export async function loadLmdb(url: string): Promise<typeof import('./lmdb/lmdb.ts')> {
  try {
    return await import('./lmdb/lmdb.ts')
  } catch (error) {
    const [cause] = (error as Error).message.split('\n')
    const advice = 'Install fastify-seata again with its optional dependencies (npm: --include=optional)'
    const reason = `the optional package lmdb cannot be loaded (${cause}). ${advice}`
    throw new SeataError('SEATA_STORE_OPEN_FAILED', [url, reason], error)
  }
}
