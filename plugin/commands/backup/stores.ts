// Opens the stores that the options of `backup` and `restore` name.
import type { BackupOptions } from '../../../tc-core/backup/backup.ts'
import type { RestoreOptions } from '../../../tc-core/backup/restore.ts'
import { SeataError } from '../../../tc-core/base/errors.ts'
import type { StoreLayout } from '../../../tc-core/cluster/metadata/store-layout.ts'
import type { Storage } from '../../../tc-core/storage/common/port.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'
import type { Config } from '../../config/config.ts'
import { folderOf, holdsStore, isManagedEtcd, urlsOf } from '../../config/options/values.ts'
import { createFolder, type Defer, reachFolder } from '../../managed-etcd/folder-store.ts'
import { storeUrl } from '../../managed-etcd/managed-etcd.ts'
import { invalid } from '../../system/invalid.ts'

/**
 * @param file the backup file, beside which the data of a stopped etcd is copied. Null if the command writes to the
 * store
 */
export async function openSources(
  config: Config,
  file: string | null,
  defer: Defer,
  warn: (text: string) => void
): Promise<Pick<BackupOptions, 'first' | 'further'>> {
  const open = opener(defer)
  const folder = folderOf(config.kv)
  if (isManagedEtcd(config.kv)) {
    const { url, tls } = await reachFolder(folder!, file && `${file}.etcd.`, defer, warn)
    // Use the groups' current members, not the URLs with which the stores were added: members may have been replaced.
    const urlsIn = ({ groups }: StoreLayout) =>
      groups.flatMap(({ cluster, clients }) => (cluster === '' ? [] : storeUrl(tls, clients, cluster)))
    const further = (layout: StoreLayout) => Promise.all([...urlsIn(layout), ...urlsOf(config.stores)].map(open))
    return { first: await open(url), further }
  }
  // Opening a missing store would create an empty one.
  if (folder !== null && !holdsStore(folder, config.kv))
    throw new SeataError('SEATA_STORE_OPEN_FAILED', [config.kv, `${folder} has no store of this kind`])
  return { first: await open(config.kv), further: () => Promise.all(urlsOf(config.stores).map(open)) }
}

export async function openTargets(config: Config, defer: Defer): Promise<Pick<RestoreOptions, 'first' | 'further'>> {
  const open = opener(defer)
  const further = urlsOf(config.stores)
  if (!isManagedEtcd(config.kv)) return { first: await open(config.kv), further: await Promise.all(further.map(open)) }
  if (further.length > 0) throw invalid('a restore to etcd:DIR puts everything there: leave out the option stores')
  return { first: await open(await createFolder(folderOf(config.kv)!, defer)), further: [] }
}

/** Returns a function that opens stores, each URL only once. */
function opener(defer: Defer): (url: string) => Promise<Storage> {
  const stores = new Map<string, Storage>()
  return async (url) => {
    const known = stores.get(url)
    if (known) return known
    const storage = await openStorage(url)
    defer(() => storage.close())
    stores.set(url, storage)
    return storage
  }
}
