// The first layout of a cluster: finds the home of a row, the fragment that guards its lock, by consistent hashing over
// the initial fragments. The result must never change while a cluster exists. Otherwise two transactions could ask two
// fragments and both get the same row. Tables that have moved are exceptions to it: see lock-layout.ts.
import { crc32 } from 'node:zlib'
import { lazy } from '../base/lazy.ts'

/** What we use of `hashring`. The package has no types, and those of ours must not need further packages. */
export interface HashRing {
  get(key: string): string
  range(key: string, count: number, unique: boolean): string[]
  /** The points, sorted by their value. */
  readonly ring: readonly { readonly value: number; readonly server: string }[]
  hashValue(key: string): number
  /** The index of the point that follows a hash. */
  find(hash: number): number
}

/** Not loaded while there is only one fragment. */
export const hashRing = lazy<new (names: string[], algorithm: string, options: object) => HashRing>(
  import.meta,
  'hashring'
)

/** Maps a row to the number of its home fragment. */
export interface LockHomes {
  of(resourceId: string, table: string, pk: string): number
}

/** The layout that a cluster was created with. It never changes. */
export interface InitialLayout {
  /** The number of fragments, which are numbered from 0. */
  readonly fragments: number
  /** Number of parts per table. All rows of a part have the same home. 0: each row has its own home. */
  readonly lockParts: number
}

/** What `of` returns for a row of the fragment that asks: no fragment has this number. */
export const HERE = -1

/** Every fragment guards the rows of its own transactions: right only where there is a single fragment. */
export const ALL_HERE: LockHomes = { of: () => HERE }

/**
 * The homes as an added fragment sees them, if the cluster was created with a single one: fragment 0 guards all rows.
 */
export const ALL_AT_FIRST: LockHomes = { of: () => 0 }

/** The homes of all rows if a cluster was created with a single fragment, as `fragment` sees them. */
export function onlyHome(fragment: number): LockHomes {
  return fragment === 0 ? ALL_HERE : ALL_AT_FIRST
}

const VIRTUAL_NODES = 256
/**
 * Limits of the cache of homes: number of entries, and length of their keys in characters. Finding a home on the ring
 * costs an MD5 hash.
 */
const MAX_REMEMBERED = 4096
const MAX_NAME = 512

/**
 * By default a table has one part. Then all locks of a transaction in one table have one home, which is asked once, and
 * locks that many transactions take at the same time share one log record. The cluster spreads a table that is too much
 * for one fragment.
 */
export function lockHomes({ fragments, lockParts }: InitialLayout): LockHomes {
  const names = Array.from({ length: fragments }, (_, fragment) => `home-${fragment}`)
  const byName = new Map(names.map((name, fragment) => [name, fragment]))
  const ring = new (hashRing())(names, 'md5', { 'vnode count': VIRTUAL_NODES, 'max cache size': 1 })
  const find = (key: string) => byName.get(ring.get(key))!
  // There are many rows, and few are looked up twice: a cache would only cost memory.
  if (lockParts === 0) return { of: (resourceId, table, pk) => find(`${resourceId}^^^${table}^^^${pk}`) }
  // By resource, table and part: joining them would create and hash a long text for each row.
  const cache = new Map<string, Map<string, Map<number, number>>>()
  let remembered = 0
  return {
    of(resourceId, table, pk) {
      const part = lockParts === 1 ? 0 : crc32(pk) % lockParts
      const known = cache.get(resourceId)?.get(table)?.get(part)
      if (known !== undefined) return known
      const key = `${resourceId}^^^${table}^^^${part}`
      const home = find(key)
      if (key.length > MAX_NAME) return home
      if (++remembered % MAX_REMEMBERED === 0) cache.clear()
      inner(inner(cache, resourceId), table).set(part, home)
      return home
    }
  }
}

/** Returns the inner map for a text, and creates it if there is none. */
function inner<K, V>(outer: Map<string, Map<K, V>>, text: string): Map<K, V> {
  const map = outer.get(text) ?? new Map()
  // A copy, because the name of a table is a slice of a lock key, which would stay in memory with it.
  outer.set(structuredClone(text), map)
  return map
}
