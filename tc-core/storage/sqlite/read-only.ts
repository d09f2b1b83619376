// Reads an SQLite store without creating or changing a file, also while a server uses it.

import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { pathToFileURL } from 'node:url'
import { SeataError } from '../../base/errors.ts'
import { embeddedProfile, type Lane, MAX_VALUE_BYTES, type Storage, StorageError } from '../common/port.ts'
import { sizeOf } from './evidence.ts'
import { BUSY_MS, hasCurrentLayout, Tables } from './tables.ts'
import { refuseWalDamage } from './wal-guard.ts'

/**
 * Returns null if the store can only be read after a write, like a new one or one in an earlier layout. This function
 * and all reads fail with SEATA_STORE_OPEN_FAILED, so that they are not retried.
 */
export function openReadOnly(directory: string): Storage | null {
  const [url, path] = [`sqlite:${directory}`, resolve(directory, 'seata.db')]
  const attempt = <T>(read: () => T): T => {
    try {
      return read()
    } catch (error) {
      const { message } = error as Error
      const why = error instanceof StorageError ? message : `${message}. Restore a backup, or change the option kv`
      throw new SeataError('SEATA_STORE_OPEN_FAILED', [url, why], error)
    }
  }
  attempt(() => refuseWalDamage(path))
  if (!existsSync(path)) return null
  // A stopped server leaves an empty log without an index.
  const hasLog = existsSync(`${path}-wal`) && existsSync(`${path}-shm`)
  if (!hasLog && sizeOf(`${path}-wal`) > 0) return null
  // With readOnly alone, SQLite would create the write-ahead log, and write to its index.
  const uri = `${pathToFileURL(path)}?${hasLog ? 'readonly_shm' : 'immutable'}=1`
  const db = attempt(() => new DatabaseSync(uri, { readOnly: true }))
  let tables: Tables | null = null
  try {
    // In one transaction, all reads see the same state.
    db.exec(`PRAGMA busy_timeout = ${BUSY_MS}; BEGIN`)
    tables = attempt(() => (hasCurrentLayout(db) ? new Tables(db) : null))
  } finally {
    if (!tables) db.close()
  }
  if (!tables) return null
  const get = async (key: string) => {
    const value = attempt(() => tables.get(key))
    return value && Buffer.from(value)
  }
  const refuse = () => Promise.reject(new Error(`${url} is open only for reading`))
  const getMany: Lane['getMany'] = (keys) => Promise.all(keys.map(get))
  return {
    url,
    profile: embeddedProfile(async (first, last) => attempt(() => tables.firstKey(first, last))),
    maxValueBytes: MAX_VALUE_BYTES,
    lane: () => ({ get, getMany, set: refuse, setIfAbsent: refuse, delete: refuse }),
    close: async () => db.close()
  }
}
