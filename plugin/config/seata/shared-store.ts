// Seata's modes db and redis mean that several servers share their row locks. With a folder each, they would all grant
// the same rows.
import { LOOPBACK_HOST } from '../../../tc-core/base/address.ts'
import { withoutJdbc } from '../../../tc-core/base/store-kinds.ts'
import { invalid } from '../../system/invalid.ts'
import type { Config } from '../options/options.ts'
import { folderOf, holdsStore } from '../options/values.ts'
import type { Settings } from './settings.ts'

export const DATABASE_KEYS = ['store.db.url', 'store.db.user', 'store.db.password', 'store.publicKey']

/** `key` asks for a shared store. It is either used as `kv`, or there is an obstacle. */
export type SharedStore = { readonly key: string } & ({ readonly kv: string } | { readonly obstacle: string })

/**
 * Undefined if the settings ask for none.
 * @param hasFolderStore an earlier start has put transactions into a folder, and another store would lose them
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

/** Throws an error without secrets. */
function databaseIn(settings: Settings): string {
  const [url = '', user, password = '', publicKey] = DATABASE_KEYS.map((key) => settings.peek(key))
  const [, scheme, rest = ''] = /^jdbc:(mysql|mariadb|postgresql):\/\/(.+)$/s.exec(url) ?? []
  if (!scheme) throw new Error('store.db.url names no server of MySQL, MariaDB or PostgreSQL')
  if (publicKey) throw new Error('the password of the database is encrypted with store.publicKey')
  if (/[?&]\w*(key|trust)store/i.test(rest)) throw new Error('the key stores of Java are not supported')
  const login = user && !/^[^/?]*@/.test(rest) ? `${encodeURIComponent(user)}:${encodeURIComponent(password)}@` : ''
  return withoutJdbc(`jdbc:${scheme}://${login}${rest}`)
}

/** A trial on one machine may begin a store in a folder. Throws SEATA_OPTION_INVALID for anything more. */
export function refuseUnsharedStore({ needsSharedStore, kv, host, registry }: Config, why: string): void {
  const folder = needsSharedStore ? folderOf(kv) : null
  if (folder === null || holdsStore(folder) || (LOOPBACK_HOST.test(host) && registry === '')) return
  throw invalid(
    `${why}. With a store of its own, this server would grant rows that others have locked, so it serves no other machines and enters no registry. ` +
      'Set --kv to the same store on all servers, with --peers for Redis and etcd. For the only server, set --kv sqlite:./data'
  )
}
