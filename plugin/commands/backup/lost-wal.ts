// `accept-loss` for an SQLite store whose write-ahead log is missing, damaged or from another moment.
import { copyFileSync, existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { type AcceptOptions, acceptLoss } from '../../../tc-core/backup/loss/accept-loss.ts'
import type { Plan } from '../../../tc-core/backup/loss/plan.ts'
import { placeOf, storeKindOf } from '../../../tc-core/base/store-kinds.ts'
import { findWalDamage } from '../../../tc-core/storage/sqlite/wal-guard.ts'
import type { Defer } from '../../managed-etcd/folder-store.ts'

/** Resolves with null if the store is not SQLite, or its write-ahead log is intact. */
export async function acceptLostWal(
  kv: string,
  options: Omit<AcceptOptions, 'first' | 'further'>,
  defer: Defer
): Promise<Plan | null> {
  const folder = placeOf(kv)
  const evidence = storeKindOf(kv)?.name === 'sqlite' && findWalDamage(resolve(folder, 'seata.db'))
  if (!evidence) return null
  const { openSqlite } = await import('../../../tc-core/storage/sqlite/sqlite.ts')
  const open = async (directory: string) => {
    const storage = { ...(await openSqlite(directory, undefined, true)), url: kv }
    defer(storage.close)
    return storage
  }
  // Opening the store destroys the evidence, so the operator decides on what a copy shows.
  const copy = mkdtempSync(join(tmpdir(), 'seata-'))
  defer(() => rmSync(copy, { recursive: true, force: true }))
  for (const name of ['seata.db', 'seata.db-wal'])
    if (existsSync(join(folder, name))) copyFileSync(join(folder, name), join(copy, name))
  const originals = async () => [await open(folder)]
  return acceptLoss({ ...options, first: await open(copy), further: async () => [], evidence, originals })
}
