// Checks a store on this machine without a write to its folder.
import { constants, existsSync, readdirSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import type { Logger } from '../../../tc-core/base/logger.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { type StoreName, storeKindOf } from '../../../tc-core/base/store-kinds.ts'
import { refuseStoreOfCluster } from '../../../tc-core/cluster/metadata/bootstrap.ts'
import { ClusterLog } from '../../../tc-core/cluster/metadata/cluster-log.ts'
import type { Storage } from '../../../tc-core/storage/common/port.ts'
import { loadLmdb } from '../../../tc-core/storage/open.ts'
import type { Config } from '../../config/config.ts'
import type { Command } from '../../config/options/options.ts'
import { folderOf, holdsStore, isManagedEtcd } from '../../config/options/values.ts'
import { workersOf } from '../../config/options/workers.ts'
import { invalid } from '../../system/invalid.ts'
import { checkAccess, checkFolder, NotHere, notInstalled } from './machine.ts'
import { settingOf } from './ports.ts'

/** What each engine writes to, and what the first bytes of its data file contain. */
const ON_DISK: { readonly [Name in StoreName]?: { readonly paths: readonly string[]; readonly mark?: Buffer } } = {
  sqlite: { paths: ['seata.db', 'seata.db-wal', 'seata.db-shm'], mark: Buffer.from('SQLite format 3') },
  lmdb: { paths: ['data.mdb', 'lock.mdb'], mark: Buffer.from(Uint32Array.of(0xbeefc0de).buffer) },
  managedEtcd: { paths: ['member', 'etcd.log'] }
}
const HEAD_BYTES = 64

/** Rejects with NotHere, or with the reason why a start would fail. */
export async function checkLocalStore(command: Command, config: Config, logger: Logger): Promise<void> {
  const { kv, storeId } = config
  const [kind, folder, setting] = [storeKindOf(kv), folderOf(kv), settingOf(config, 'kv')]
  if (kind?.name === 'lmdb') await loadLmdb(kv).catch(notInstalled)
  if (kind && folder) {
    const { paths = [], mark } = ON_DISK[kind.name] ?? {}
    checkFolder(folder, setting)
    for (const path of paths.map((name) => join(folder, name)).filter(existsSync))
      checkAccess(path, constants.R_OK | constants.W_OK, setting)
    if (mark && holdsStore(folder, kv) && !(await isEmptyOrMarked(join(folder, kind.file!), mark)))
      throw invalid(`${join(folder, kind.file!)} is damaged, or not a store: restore a backup, or change ${setting}`)
  }
  if (storeId && isNew(config)) {
    const why = `${settingOf(config, 'storeId')} names an existing store, but ${kv} is empty: mount its data, or change ${setting}`
    throw folder && !existsSync(folder) ? new NotHere(why) : invalid(why)
  }
  if (!folder) return
  // Look even into a store that seems new, because one that has lost only its database file must be refused.
  const storage = await peekStore(kv)
  if (storage) await checkData(command, config, storage).finally(() => storage.close())
  else if (!isNew(config)) logger.info({}, `the data in ${folder} was not checked, because reading it needs a write`)
}

/**
 * Opens a store read-only. Returns null if reading it needs a write: LMDB notes each reader in a file, and etcd would
 * have to run.
 */
export async function peekStore(kv: string): Promise<Storage | null> {
  if (storeKindOf(kv)?.name !== 'sqlite') return null
  return (await import('../../../tc-core/storage/sqlite/read-only.ts')).openReadOnly(folderOf(kv)!)
}

async function checkData(command: Command, { cluster, storeId, workers }: Config, storage: Storage): Promise<void> {
  const log = new ClusterLog({
    lane: storage.lane('meta'),
    storage,
    cluster,
    storeId,
    node: '',
    writer: 0n,
    now: systemRuntime.steady,
    sleep: systemRuntime.sleep,
    onTrouble: () => {},
    abandoned: () => false,
    // A node starts on a halted store, to report it.
    ignoresHalt: command === 'node',
    ignoresCheckpoint: true
  })
  // A change without effects writes nothing, but is refused like any other.
  await log.change(() => [])
  if (command === 'start') refuseStoreOfCluster(log.state, storage.url, workersOf(workers) > 1)
}

function isNew({ kv, join: others }: Config): boolean {
  const folder = folderOf(kv)
  if (folder === null) return kv === 'memory:'
  if (!isManagedEtcd(kv)) return !holdsStore(folder, kv)
  // A managed etcd is new only without `join` and with an empty folder. Otherwise it can get its data from other
  // members, whose addresses the folder may remember.
  return others === '' && !(existsSync(folder) && readdirSync(folder).length > 0)
}

async function isEmptyOrMarked(path: string, mark: Buffer): Promise<boolean> {
  await using file = await open(path)
  if (!(await file.stat()).isFile()) return false
  const { bytesRead, buffer } = await file.read(Buffer.alloc(HEAD_BYTES))
  return bytesRead === 0 || buffer.includes(mark)
}
