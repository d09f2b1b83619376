// Maps keys to fragments by consistent hashing.
import { type HashRing, hashRing } from '../../tc-core/homes/lock-homes.ts'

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

  /**
   * The fragment of the first point after the key that is not skipped; -1 if there is none. Skipping a fragment moves
   * only its own keys.
   * @param accepts false for the fragments to skip
   */
  fragmentOf(key: string, accepts: (fragment: number) => boolean = () => true): number {
    if (!this.#ring) return this.fragments.find(accepts) ?? -1
    // Not `ring.get`, which also keeps the key in a cache. The cache is a plain object, so the key `__proto__` of a
    // client would change the prototype of all objects.
    const points = this.#ring.ring
    const first = this.#ring.find(this.#ring.hashValue(key))
    for (let n = 0; n < points.length; n++) {
      const { server } = points[(first + n) % points.length]!
      const fragment = this.#byName.get(server)!
      if (accepts(fragment)) return fragment
    }
    return -1
  }
}
