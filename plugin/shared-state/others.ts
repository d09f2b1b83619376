// Looks for other coordinators that have the same settings: Seata's servers, peers, and servers whose store is a local
// folder.
import { randomUUID } from 'node:crypto'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { listedInNacos } from '../../gateway/discovery/registry/nacos.ts'
import type { RegistryUrl } from '../../gateway/discovery/registry/registry.ts'
import { withResolved } from '../../gateway/discovery/registry/resolve.ts'
import { parseRegistryUrl } from '../../gateway/discovery/registry/url.ts'
import { type Address, formatAddress, ownAddresses, parseAddress } from '../../tc-core/base/address.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { withDeadline } from '../../tc-core/base/timing.ts'
import { whenStoreAnswers } from '../../tc-core/node/open-store.ts'
import { FOLDER_BEAT_MS, StoreUse } from '../../tc-core/node/store-use.ts'
import { StorageError, StoreUnavailable } from '../../tc-core/storage/common/port.ts'
import { TRIAL_MS } from '../../tc-core/storage/sql/logins.ts'
import type { Config } from '../config/config.ts'
import { urlsOf } from '../config/options/values.ts'
import type { SeataDatabase } from '../config/seata/shared-store.ts'
import { withTables } from './seata-tables.ts'

const CONNECT_MS = 1_000
const NACOS_MS = 10_000
/** Nacos lists a killed server for up to 20 s (ms). */
const LAPSE_MS = 25_000
const PAUSE_MS = 500
const PEERS = 'peers use the database of these settings'
const FOLDER_SERVER = 'another server with these settings has a folder too'

export interface Findings {
  /** None of our servers has used the database yet, although the table may exist. */
  readonly isNew: boolean
  /** Whether our peers use the database. Only checked if `java` is set. */
  readonly hasPeers: boolean
  readonly hasFolderServer: boolean
  /** The evidence that one of Seata's servers runs, as a sentence. */
  readonly java: string | undefined
  /** Whether the only such evidence is an entry in Nacos. */
  readonly isOnlyListed: boolean
  /** Some XIDs of transactions that Seata has not finished. */
  readonly unfinished: readonly string[]
}

/**
 * Looks for other coordinators in the database, without creating our table. With `upstream`, Seata's servers are meant
 * to run, and are not looked for.
 */
export async function inspectDatabase(
  config: Config,
  database: SeataDatabase,
  logger: Logger,
  signal: AbortSignal
): Promise<Findings> {
  const inspect = async () => {
    const replacesJava = config.upstream === ''
    // Our servers write to the store before they register. So if the store is still new after this look-up, the listed
    // server is not one of ours.
    const listed = replacesJava ? await runningServer(config, []) : undefined
    const hasTable = await withTables(database, (tables) => tables.hasOurs())
    const store = hasTable ? await StoreUse.open(database.kv, config.cluster) : null
    try {
      const isNew = !(await store?.hasCluster())
      const { activity, unfinished } = await withTables(database, async (tables) => ({
        unfinished: replacesJava ? await tables.unfinished() : [],
        activity: replacesJava ? await tables.activity(isNew) : undefined
      }))
      const java = activity ?? (isNew ? listed : undefined)
      const hasPeers = Boolean(java && (await store?.hasLeader()))
      const hasFolderServer = Boolean(await store?.hasFolderServer())
      return { isNew, java, isOnlyListed: java !== activity, unfinished, hasPeers, hasFolderServer }
    } catch (error) {
      throw error instanceof StorageError ? new Error(error.message, { cause: new StoreUnavailable() }) : error
    } finally {
      await store?.close()
    }
  }
  const first = await whenStoreAnswers(inspect, { logger, signal })
  if (!first.isOnlyListed || first.hasPeers || first.unfinished.length > 0) return first
  // The entry may belong to a killed server, whose port one of our own starting servers has opened since.
  logger.warn({}, `${first.java}: waits for Nacos to drop that entry, in case it is outdated`)
  const until = systemRuntime.steady() + LAPSE_MS
  while (systemRuntime.steady() < until && (await runningServer(config, []))) await sleep(PAUSE_MS, null, { signal })
  return whenStoreAnswers(inspect, { logger, signal })
}

/**
 * The evidence that one of Seata's servers uses the database. Undefined if there is none, or the database cannot be
 * asked.
 */
export function runningJava(database: SeataDatabase): Promise<string | undefined> {
  return withTables(database, (tables) => tables.activity(false)).catch(() => undefined)
}

/**
 * Finds another running server on these hosts or in Nacos. Nacos still lists a killed server for a while, so only
 * servers with an open port count.
 */
export async function runningServer(config: Config, hosts: readonly string[]): Promise<string | undefined> {
  const urls = urlsOf(config.registry).flatMap(parseRegistryUrl)
  // The deadline also keeps the process alive, which requests to registries do not.
  const list = (url: RegistryUrl) => withDeadline(systemRuntime, NACOS_MS, listedInNacos(url)).catch(() => [])
  const lists = await Promise.all(urls.filter(({ kind }) => kind === 'nacos').map(list))
  const atOurPort = (host: string) => ({ host, port: config.port })
  const advertised = await withResolved([parseAddress(config.advertise) ?? []].flat())
  const own = [advertised, ownAddresses(config.host).map(atOurPort)].flat().map(formatAddress)
  const listed = lists.flatMap((some) => some ?? []).flatMap((one) => parseAddress(one) ?? [])
  const others = [...listed, ...hosts.map(atOurPort)].filter((one) => !own.includes(formatAddress(one)))
  const running = others[(await Promise.all(others.map(listens))).indexOf(true)]
  return running && `another server of this cluster runs at ${formatAddress(running)}`
}

function listens(address: Address): Promise<boolean> {
  const socket = connect({ ...address, timeout: CONNECT_MS })
  return new Promise<boolean>((resolve) => {
    for (const event of ['connect', 'error', 'timeout']) socket.on(event, () => resolve(event === 'connect'))
  }).finally(() => socket.destroy())
}

/**
 * For a server whose store is a folder: writes heartbeats to the shared database, and looks for other coordinators
 * there. The database may be down.
 */
export class FolderWatch {
  readonly #open: () => Promise<StoreUse>
  readonly #logger: Logger
  readonly #id = randomUUID()
  #store: StoreUse | undefined
  #isStopped = false
  #hasWarned = false
  #pausedUntil = 0

  constructor(kv: string, cluster: string, logger: Logger) {
    this.#open = () => StoreUse.open(kv, cluster)
    this.#logger = logger
  }

  /**
   * Resolves with a description of another coordinator, if one runs now. Otherwise `onOther` is called if one appears
   * later.
   */
  async start(onOther: (other: string) => void): Promise<string | undefined> {
    const other = await this.#look()
    if (other) await this.stop()
    else void this.#watch(onOther)
    return other
  }

  async #watch(onOther: (other: string) => void): Promise<void> {
    while (!this.#isStopped) {
      await systemRuntime.sleep(FOLDER_BEAT_MS)
      const other = !this.#isStopped && systemRuntime.steady() >= this.#pausedUntil && (await this.#look())
      if (other) return onOther(other)
    }
  }

  async #look(): Promise<string | undefined> {
    try {
      if (!this.#store) {
        this.#store = await this.#open()
        if (await this.#store.hasLeader()) return PEERS
        if (await this.#store.hasFolderServer()) return FOLDER_SERVER
      }
      if (!(await this.#store.beatAsFolderServer(this.#id))) return FOLDER_SERVER
      if (await this.#store.hasLeaderAnswered()) return PEERS
    } catch (error) {
      if (!this.#hasWarned) this.#logger.warn({ err: error }, 'cannot look for other servers in the database')
      this.#hasWarned = true
      // A database locks an account whose login keeps failing.
      const isRefused = !this.#store && !((error as Error).cause instanceof StoreUnavailable)
      if (isRefused) this.#pausedUntil = systemRuntime.steady() + TRIAL_MS.refused
    }
    return undefined
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#store?.close()
  }
}
