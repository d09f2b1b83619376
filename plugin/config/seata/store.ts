// Maps Seata's `store.*` settings to the option `kv`, for a store in a folder or in a database.

import { withoutJdbc } from '../../../tc-core/base/store-kinds.ts'
import type { Reader, Row, Values, Warning } from './row.ts'
import type { Settings } from './settings.ts'
import { DATABASE_KEYS, type SharedStore, sharedStoreIn, TABLE_KEYS } from './shared-store.ts'

const OF_POOLS = '(min|max)conn|querylimit|password'
const OF_DB = 'url|user|datasource|dbtype|driverclassname|maxwait|\\w+table|(druid|hikari|dbcp)\\..+'
const OF_REDIS = 'mode|type|database|maxtotal|username|(single\\.)?(host|port)|sentinel\\..+'
/** Seata's keys for these stores. Any other one is a mistake, such as a `mode` that is indented too far. */
const OF_SHARED_STORES = new RegExp(`^store\\.(db\\.(${OF_DB}|${OF_POOLS})|redis\\.(${OF_REDIS}|${OF_POOLS}))$`)

const STORE = 'transactions are stored where the option `kv` says'
export const MODES = ['store.mode', 'store.session.mode', 'store.lock.mode']
const FOLDER = 'store.file.dir'

export function modeOf(settings: Settings): string {
  return (settings.peek('store.session.mode') ?? settings.peek('store.mode') ?? 'file').toLowerCase()
}

export function isInFolder(settings: Settings): boolean {
  return ['file', 'raft'].includes(modeOf(settings))
}

export function folderIn(settings: Settings): string | undefined {
  return isInFolder(settings) ? settings.peek(FOLDER) : undefined
}

function sharedStoreFor(settings: Settings, { command, has, hasFolderStore = false }: Reader): SharedStore | undefined {
  const shared = has('kv') ? undefined : sharedStoreIn(settings, hasFolderStore)
  return shared && command !== 'start' ? { key: shared.key, obstacle: 'only the command start takes it' } : shared
}

/** Why the servers do not get the shared store that the settings ask for; undefined if they do, or need none. */
export function whyUnshared(settings: Settings, reader: Reader): string | undefined {
  const shared = sharedStoreFor(settings, reader)
  if (!shared || 'kv' in shared) return undefined
  return `${shared.key} is ${settings.peek(shared.key)}, but that store cannot be used, because ${shared.obstacle}`
}

function values(settings: Settings, reader: Reader): Values {
  // The nodes of a cluster need one store, not a folder each.
  if (reader.command === 'node') return {}
  const shared = sharedStoreFor(settings, reader)
  if (shared && 'kv' in shared) {
    for (const key of [...MODES, ...DATABASE_KEYS]) settings.markRead(key)
    return { kv: shared.kv }
  }
  if (isInFolder(settings)) for (const key of [...MODES, FOLDER]) settings.markRead(key)
  return { kv: reader.folder && `sqlite:${reader.folder}` }
}

function warning(settings: Settings, reader: Reader): Warning {
  const { command, has } = reader
  const shared = sharedStoreFor(settings, reader)
  if (has('kv') || (shared && 'kv' in shared)) return undefined
  if (shared) {
    const text = `is ${settings.peek(shared.key)!.toLowerCase()}, but transactions are stored where the option kv says, by default in a folder, because ${shared.obstacle}. ${adviceFor(settings)}`
    return [shared.key, text]
  }
  const mode = settings.find('store.mode')?.text ?? ''
  if (/^(db|redis)$/i.test(mode)) {
    const why = 'store.session.mode and store.lock.mode choose a folder. Seata before 1.5 ignores those two'
    return ['store.mode', `is ${mode}, but ${why}: remove them if several servers share their row locks`]
  }
  if (command !== 'start' || settings.find(FOLDER)?.origin !== 'nacos') return undefined
  return [FOLDER, 'is not taken from Nacos, because the store must be the same when Nacos fails: set the option kv']
}

/**
 * The URL parameters that may be quoted in advice: those that choose the TLS mode, or allow a login without TLS. Others
 * may hold secrets.
 */
const TLS_PARAMETERS =
  /(?<=[?&])(ssl(mode|factory)?|(use|require)SSL|(verify|trust)ServerCertificate|allowPublicKeyRetrieval)=[\w.-]+/gi

function adviceFor(settings: Settings): string {
  const jdbc = /^jdbc:(mysql|mariadb|postgresql):\/\/(?:.*@)?([^/?@]+\/[^?;]+)/.exec(
    settings.peek('store.db.url')?.split('?')[0] ?? ''
  )
  if (!jdbc || modeOf(settings) === 'redis')
    return 'For several servers that share transactions, set kv to a shared store, and the option peers'
  const user = encodeURIComponent(settings.peek('store.db.user') ?? 'USER')
  const tls = withoutJdbc(settings.peek('store.db.url')!).match(TLS_PARAMETERS)?.join('&')
  const url = `${jdbc[1]}://${user}:PASSWORD@${jdbc[2]}${tls ? `?${tls}` : ''}`
  return `To use the same database, start every server with --kv '${url}'. Seata's tables are not changed`
}

export const STORE_ROWS: readonly Row[] = [
  {
    keys: [...MODES, FOLDER, ...DATABASE_KEYS, ...TABLE_KEYS],
    options: ['kv'],
    doc: "if `store.mode` is `file`, or `raft` with one server, fastify-seata keeps its data in SQLite, in the folder `store.file.dir`. If `store.mode` is `db`, the fastify-seata processes run as [peers that share your existing database](guides/java/migration.md#from-db-mode-with-a-short-downtime). In either case, fastify-seata does not import the open transactions of Seata's Java server, so [let them finish before you switch](guides/java/migration.md)",
    values,
    unused: STORE,
    warning
  },
  {
    keys: [
      'store.db.*',
      'store.redis.*',
      'store.file.maxBranchSessionSize',
      'store.file.maxGlobalSessionSize',
      'store.file.fileWriteBufferCacheSize',
      'store.file.sessionReloadReadSize',
      'store.file.flushDiskMode'
    ],
    has: (name) => OF_SHARED_STORES.test(name),
    doc: STORE
  }
]
