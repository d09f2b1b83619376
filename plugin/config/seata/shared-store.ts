// What Seata's settings say about the state that its servers share. shared-state/rule.ts acts on it.
import { withoutJdbc } from '../../../tc-core/base/store-kinds.ts'
import type { Settings } from './settings.ts'

export const DATABASE_KEYS = ['store.db.url', 'store.db.user', 'store.db.password', 'store.publicKey']
export const TABLE_KEYS = ['global', 'branch', 'distributedLock'].map((name) => `store.db.${name}Table`)

/** The database of Seata's db mode. */
export interface SeataDatabase {
  readonly kv: string
  readonly globalTable: string
  readonly branchTable: string
  readonly distributedLockTable: string | undefined
}

/** Where other coordinators with the same settings would be. All fields are empty if the option `kv` is given. */
export interface Sharing {
  readonly database?: SeataDatabase | undefined
  /** The servers of Seata's raft mode. */
  readonly servers: readonly string[]
  readonly otherHosts: readonly string[]
}

export const NO_SHARING: Sharing = { servers: [], otherHosts: [] }

/**
 * The setting `key` asks for a shared store. `kv` is the URL of that store, or `obstacle` says why it cannot be used.
 */
export type SharedStore = { readonly key: string } & ({ readonly kv: string } | { readonly obstacle: string })

/**
 * Finds the shared store that the settings ask for. Returns undefined if they ask for none.
 * @param hasFolderStore whether an earlier start has put transactions into a folder, which another store would lose
 */
export function sharedStoreIn(settings: Settings, hasFolderStore: boolean): SharedStore | undefined {
  const inEffect = ['store.session.mode', 'store.lock.mode'].map((key) => (settings.find(key) ? key : 'store.mode'))
  const keyWith = (mode: string) => inEffect.find((key) => settings.peek(key)?.toLowerCase() === mode)
  const key = keyWith('db') ?? keyWith('redis')
  if (key === undefined) return undefined
  if (hasFolderStore) return { key, obstacle: 'the folder already holds a store' }
  if (!keyWith('db'))
    return { key, obstacle: 'Redis loses confirmed writes unless it is set up for this: see kv-check' }
  try {
    return { key, kv: databaseIn(settings) }
  } catch (error) {
    return { key, obstacle: (error as Error).message }
  }
}

/** Builds the store's URL from `store.db.*`. If that is impossible, it throws an error that contains no secrets. */
function databaseIn(settings: Settings): string {
  const [url = '', user, password = '', publicKey] = DATABASE_KEYS.map((key) => settings.peek(key))
  const [, scheme, rest = ''] = /^jdbc:(mysql|mariadb|postgresql):\/\/(.+)$/s.exec(url) ?? []
  if (!scheme) throw new Error('store.db.url names no server of MySQL, MariaDB or PostgreSQL')
  if (publicKey) throw new Error('the password of the database is encrypted with store.publicKey')
  if (/[?&]\w*(key|trust)store/i.test(rest)) throw new Error('the key stores of Java are not supported')
  const login = user && !/^[^/?]*@/.test(rest) ? `${encodeURIComponent(user)}:${encodeURIComponent(password)}@` : ''
  return withoutJdbc(`jdbc:${scheme}://${login}${rest}`)
}

/** Returns Seata's database and tables, or undefined if the settings name no database that can be used. */
export function seataDatabaseIn(settings: Settings): SeataDatabase | undefined {
  const shared = sharedStoreIn(settings, false)
  if (!shared || !('kv' in shared)) return undefined
  const [globalTable = 'global_table', branchTable = 'branch_table', distributedLockTable] = TABLE_KEYS.map((key) =>
    settings.textOrWritten(key)
  )
  return { kv: shared.kv, globalTable, branchTable, distributedLockTable }
}
