// A server whose settings ask for shared state, or could not be read, takes no clients from other machines unless it
// shares that state. Otherwise two coordinators would grant the same rows. An explicit `kv` overrides all of this.
import { LOOPBACK_HOST } from '../../tc-core/base/address.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import type { Config } from '../config/config.ts'
import { folderOf, holdsStore } from '../config/options/values.ts'
import { NO_SHARING, type SeataDatabase, type Sharing } from '../config/seata/shared-store.ts'
import { invalid } from '../system/invalid.ts'

const SHARE = 'Set --kv to the same store on all servers, with --peers for Redis and etcd'
const MIGRATE =
  'To migrate while they run, name them in --upstream: see "Migration from Seata\'s server" in the manual. ' +
  'To skip this check, set --kv to the URL of the database'

/**
 * The folder in which this server would keep row locks that other servers do not see. Null if there is none, and for a
 * trial on one machine.
 */
export function unsharedFolder({ needsSharedStore, kv, host, registry }: Config): string | null {
  return needsSharedStore && !(LOOPBACK_HOST.test(host) && registry === '') ? folderOf(kv) : null
}

/**
 * Refuses an unused folder in place of the shared state. Only a folder that already has transactions may stand in for
 * it. Throws SEATA_OPTION_INVALID.
 */
export function refuseNewFolder(config: Config, isUsed: (folder: string) => boolean): void {
  const folder = unsharedFolder(config)
  if (folder === null || isUsed(folder)) return
  const why = config.sources.needsSharedStore
  throw invalid(
    `${why}. With a store of its own, this server would grant rows that others have locked, so it serves no other ` +
      `machines and enters no registry. ${SHARE}. For the only server, set --kv sqlite:./data`
  )
}

/**
 * Refuses a node with a new store of its own if Seata's settings list several servers, unless its link is on a loopback
 * address. Throws SEATA_OPTION_INVALID.
 */
export function refuseLoneNode({ kv, link }: Config, { servers }: Sharing): void {
  if (servers.length < 2 || LOOPBACK_HOST.test(link) || holdsStore(folderOf(kv)!)) return
  throw invalid(
    `the settings list ${servers.length} servers. With a store of its own, this node would grant rows that others ` +
      'have locked. Set --kv etcd:DIR on all nodes, or name a store that they share'
  )
}

/**
 * Lets a server with a used folder serve only while it is alone. Call this before it listens. Rejects with
 * SEATA_OPTION_INVALID if another coordinator runs, and otherwise resolves with a function that ends the watch.
 * With `upstream`, Seata's servers are meant to run, and are not looked for.
 * @param onOther gets the same error if another coordinator appears later
 */
export async function guardFolder(
  config: Config,
  sharing: Sharing,
  logger: Logger,
  onOther: (error: Error) => void
): Promise<() => Promise<void>> {
  const folder = unsharedFolder(config)
  if (folder === null || sharing === NO_SHARING) return async () => {}
  const refusal = (other: string) =>
    invalid(
      `${other}, but this server has its own store in ${folder}, and would grant rows that are locked there. ` +
        `If that store has open transactions, stop the others, and let them end with --kv sqlite:${folder}. ` +
        'Afterwards, set --kv to the same store on all servers'
    )
  const { FolderWatch, runningJava, runningServer } = await import('./others.ts')
  const { database, otherHosts } = sharing
  if (config.upstream === '') {
    const other = (await runningServer(config, otherHosts)) ?? (database && (await runningJava(database)))
    if (other) throw refusal(other)
  }
  if (!database) return async () => {}
  const watch = new FolderWatch(database.kv, config.cluster, logger)
  const other = await watch.start((later) => onOther(refusal(later)))
  if (other) throw refusal(other)
  return () => watch.stop()
}

/**
 * Call this before a server uses the database of Seata's servers as its store. It waits while the database is down, and
 * rejects with SEATA_OPTION_INVALID if another coordinator would grant the same rows. Seata's unfinished transactions
 * prevent only the first start, and later cause a warning.
 */
export async function guardDatabase(
  config: Config,
  { database }: Sharing,
  logger: Logger,
  signal: AbortSignal
): Promise<void> {
  if (!database || folderOf(config.kv) !== null) return
  const { inspectDatabase } = await import('./others.ts')
  const { isNew, hasPeers, hasFolderServer, java, unfinished } = await inspectDatabase(config, database, logger, signal)
  if (hasFolderServer)
    throw invalid(
      'another server with these settings keeps its row locks in a folder, so this one would grant the same rows. ' +
        'Let its transactions end, stop it, and start it without that folder'
    )
  const left = `Seata has unfinished transactions in ${database.branchTable}, such as ${unfinished.join(', ')}`
  if (java && !hasPeers)
    throw invalid(
      `${java}. This server would grant rows that are locked there. ` +
        `Let all transactions end, and stop all of Seata's servers first. ${MIGRATE}`
    )
  if (unfinished.length > 0 && isNew)
    throw invalid(
      `${left}. This server would neither finish them nor respect their locks. ` +
        `Let Seata's servers run until that table is empty, and then stop all of them. ${MIGRATE}`
    )
  if (java) logger.warn({}, `${java}, beside the peers. Both may grant the same rows: stop Seata's servers`)
  if (unfinished.length > 0) logger.warn({}, `${left}. This server does not finish them: repair their data by hand`)
}

/**
 * Rejects with SEATA_OPTION_INVALID if Seata's file mode has left unfinished transactions in the folder. Call this
 * before a server opens the folder. The check is skipped if `kv` or `upstream` is given, or if the folder already holds
 * our store.
 */
export async function refuseUnfinishedFolder({ kv, upstream }: Config, sharing: Sharing): Promise<void> {
  const folder = sharing === NO_SHARING || upstream !== '' ? null : folderOf(kv)
  if (folder === null || holdsStore(folder)) return
  const { seataLogIn, unfinishedIn } = await import('./seata-files.ts')
  const log = seataLogIn(folder)
  const ids = log ? await unfinishedIn(log) : []
  if (ids.length > 0)
    throw invalid(
      `Seata has unfinished transactions in ${log}, such as ${ids.slice(0, 3).join(', ')}. This server would neither ` +
        "finish them nor respect their locks. Let Seata's server run without new traffic until they have ended, and " +
        `then stop it. To skip this check, set --kv sqlite:${folder}`
    )
}

/** The database in which a running server looks out for Seata's servers: see java-watch.ts. */
export function watchedDatabase(config: Config, { database }: Sharing): SeataDatabase | undefined {
  const isTrial = folderOf(config.kv ?? '') !== null && unsharedFolder(config) === null
  return config.upstream === '' && !isTrial ? database : undefined
}
