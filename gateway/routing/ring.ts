// Maps keys to fragments. The strategy is chosen by name; the default is consistent hashing with 256 virtual nodes.
import { createHash } from 'node:crypto'
import { hashRing } from '../../tc-core/link/lock-homes.ts'

export interface ShardingStrategy {
  /** The fragment of a key: always the same for the same key and groups. */
  determineGroup(key: string): number
  getAllGroups(): readonly number[]
}

const VIRTUAL_NODES = 256

const STRATEGIES: Readonly<Record<string, (groups: readonly number[]) => ShardingStrategy>> = {
  'consistent-hash': (groups) => {
    if (groups.length <= 1) return { determineGroup: () => groups[0] ?? -1, getAllGroups: () => groups }
    const byName = new Map(groups.map((group) => [`fragment-${group}`, group]))
    const ring = new (hashRing())([...byName.keys()], 'md5', { 'vnode count': VIRTUAL_NODES })
    // Not `ring.get`, which also keeps the key in a cache. The cache is a plain object, so the key `__proto__` of a client would change the prototype of
    // all objects.
    return { determineGroup: (key) => byName.get(ring.range(key, 1, false)[0]!)!, getAllGroups: () => groups }
  },
  // As even as possible, but most keys move when the groups change.
  range: (groups) => {
    const position = (key: string) => (createHash('md5').update(key).digest().readUInt32BE() / 2 ** 32) * groups.length
    return { determineGroup: (key) => groups[Math.floor(position(key))] ?? -1, getAllGroups: () => groups }
  }
}

/** Throws if there is no such strategy. */
export function shardingStrategy(name: string, groups: readonly number[]): ShardingStrategy {
  const create = STRATEGIES[name]
  if (!create) throw new Error(`unknown sharding strategy ${name}, use one of ${Object.keys(STRATEGIES).join(', ')}`)
  return create(groups)
}
