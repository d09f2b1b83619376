// Seata's settings of its store. Only a folder has a counterpart here.
import type { Reader, Row, Values, Warning } from './row.ts'
import type { Settings } from './settings.ts'

const STORE = 'transactions are stored where the option `kv` says'
const MODES = ['store.mode', 'store.session.mode', 'store.lock.mode']
const FOLDER = 'store.file.dir'
export const DEFAULT_FOLDER = './data'

export function modeOf(settings: Settings): string {
  return (settings.peek('store.session.mode') ?? settings.peek('store.mode') ?? 'file').toLowerCase()
}

function isInFolder(settings: Settings): boolean {
  return ['file', 'raft'].includes(modeOf(settings))
}

export function folderIn(settings: Settings): string | undefined {
  return isInFolder(settings) ? settings.peek(FOLDER) : undefined
}

function values(settings: Settings, { command }: Reader): Values {
  // The nodes of a cluster need one store, not a folder each.
  if (command === 'node') return {}
  if (isInFolder(settings)) for (const key of [...MODES, FOLDER]) settings.markRead(key)
  // The store must not depend on whether Nacos answers at the start.
  const folder = folderIn(settings.local)
  return { kv: folder && `sqlite:${folder}` }
}

function warning(settings: Settings, { command, has }: Reader): Warning {
  if (has('kv')) return undefined
  const inEffect = [settings.find('store.session.mode') ? 'store.session.mode' : 'store.mode', 'store.lock.mode']
  const shared = inEffect.find((key) => /^(db|redis)$/i.test(settings.peek(key) ?? ''))
  if (shared !== undefined) {
    const text = `is ${settings.peek(shared)!.toLowerCase()}, but transactions are stored where the option kv says, by default in a folder. ${adviceFor(settings)}`
    return [shared, text]
  }
  if (command !== 'start' || settings.find(FOLDER)?.origin !== 'nacos') return undefined
  return [FOLDER, 'is not taken from Nacos, because the store must be the same when Nacos fails: set the option kv']
}

/** The store is never chosen by itself: an installation that has run on its folder would lose its transactions. */
function adviceFor(settings: Settings): string {
  const jdbc = /^jdbc:(mysql|mariadb|postgresql):\/\/(?:.*@)?([^/?@]+\/[^?;]+)/.exec(
    settings.peek('store.db.url')?.split('?')[0] ?? ''
  )
  if (!jdbc || modeOf(settings) !== 'db')
    return 'For several servers that share transactions, set kv to a shared store, and the option peers'
  const user = encodeURIComponent(settings.peek('store.db.user') ?? 'USER')
  const tls = /[?&](sslmode=[\w-]+)/i.exec(settings.peek('store.db.url')!)?.[1]
  const url = `${jdbc[1]}://${user}:PASSWORD@${jdbc[2]}${tls ? `?${tls}` : ''}`
  return `To use the same database, start every server with --kv '${url}'. Seata's tables are not touched`
}

export const STORE_ROWS: readonly Row[] = [
  {
    keys: [...MODES, FOLDER],
    options: ['kv'],
    doc: 'with the modes file and raft, `store.file.dir` is the folder of the SQLite store. With the mode db, a warning gives the value of `kv` for [the same database](sql.md). Transactions that are open at the old server have to end there, see [migration](migration.md)',
    values,
    unused: STORE,
    warning
  },
  {
    keys: [
      'store.db.*',
      'store.redis.*',
      'store.publicKey',
      'store.file.maxBranchSessionSize',
      'store.file.maxGlobalSessionSize',
      'store.file.fileWriteBufferCacheSize',
      'store.file.sessionReloadReadSize',
      'store.file.flushDiskMode'
    ],
    doc: STORE
  }
]
