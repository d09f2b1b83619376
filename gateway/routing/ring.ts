// Maps keys to fragments by consistent hashing.
import { type HashRing, hashRing } from '../../tc-core/link/lock-homes.ts'

const VIRTUAL_NODES = 256

export class Ring {
  readonly fragments: readonly number[]
  readonly #byName: ReadonlyMap<string, number>
  readonly #ring: HashRing | null

  constructor(fragments: readonly number[]) {
    this.fragments = fragments
    this.#byName = new Map(fragments.map((fragment) => [`fragment-${fragment}`, fragment]))
    const names = [...this.#byName.keys()]
    this.#ring = names.length > 1 ? new (hashRing())(names, 'md5', { 'vnode count': VIRTUAL_NODES }) : null
  }

  /** Always the same for the same key and fragments; -1 if there are none. */
  fragmentOf(key: string): number {
    // Not `ring.get`, which also keeps the key in a cache. The cache is a plain object, so the key `__proto__` of a client would change the prototype of
    // all objects.
    return this.#ring ? this.#byName.get(this.#ring.range(key, 1, false)[0]!)! : (this.fragments[0] ?? -1)
  }
}
