// Checks a store on this machine from the outside, because opening it would write to its folder.
import { constants, existsSync, readdirSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { type StoreName, storeKindOf } from '../../../tc-core/base/store-kinds.ts'
import { loadLmdb } from '../../../tc-core/storage/open.ts'
import type { Config } from '../../config/config.ts'
import { folderOf, holdsStore, isManagedEtcd } from '../../config/options/values.ts'
import { invalid } from '../../system/invalid.ts'
import { checkAccess, checkFolder } from './machine.ts'
import { settingOf } from './ports.ts'

/** What each engine writes to, and what the first bytes of its data file contain. */
const ON_DISK: { readonly [Name in StoreName]?: { readonly paths: readonly string[]; readonly mark?: Buffer } } = {
  sqlite: { paths: ['seata.db', 'seata.db-wal', 'seata.db-shm'], mark: Buffer.from('SQLite format 3') },
  lmdb: { paths: ['data.mdb', 'lock.mdb'], mark: Buffer.from(Uint32Array.of(0xbeefc0de).buffer) },
  managedEtcd: { paths: ['member', 'etcd.log'] }
}
const HEAD_BYTES = 64

/** Rejects with SEATA_OPTION_INVALID, or with SEATA_STORE_OPEN_FAILED if its engine is not installed. */
export async function checkLocalStore(config: Config): Promise<void> {
  const { kv, storeId } = config
  const [kind, folder, setting] = [storeKindOf(kv), folderOf(kv), settingOf(config, 'kv')]
  if (kind?.name === 'lmdb') await loadLmdb(kv)
  if (kind && folder) {
    const { paths = [], mark } = ON_DISK[kind.name] ?? {}
    checkFolder(folder, setting)
    for (const path of paths.map((name) => join(folder, name)).filter(existsSync))
      checkAccess(path, constants.R_OK | constants.W_OK, setting)
    if (mark && holdsStore(folder, kv) && !(await isEmptyOrMarked(join(folder, kind.file!), mark)))
      throw invalid(`${join(folder, kind.file!)} is damaged, or not a store: restore a backup, or change ${setting}`)
  }
  if (storeId && isNew(config))
    throw invalid(
      `${settingOf(config, 'storeId')} names an existing store, but ${kv} is empty: mount its data, or change ${setting}`
    )
}

function isNew({ kv, join: others }: Config): boolean {
  const folder = folderOf(kv)
  if (folder === null) return kv === 'memory:'
  if (!isManagedEtcd(kv)) return !holdsStore(folder, kv)
  // A member gets its data from the others, which its folder may also remember.
  return others === '' && !(existsSync(folder) && readdirSync(folder).length > 0)
}

async function isEmptyOrMarked(path: string, mark: Buffer): Promise<boolean> {
  const file = await open(path)
  try {
    if (!(await file.stat()).isFile()) return false
    const { bytesRead, buffer } = await file.read(Buffer.alloc(HEAD_BYTES))
    return bytesRead === 0 || buffer.includes(mark)
  } finally {
    await file.close()
  }
}
