// Several stores in one run: A is the first, B the second, and C is added under load. X is an empty one that nodes get by mistake. All are parts of the
// one simulated store, so that the judges see every log. A fragment's keys belong to the store that wrote them first, and no other store sees them.

import { StoreLayout } from '../../tc-core/cluster/metadata/store-layout.ts'
import { type Expected, type Lane, type Storage, StorageError } from '../../tc-core/storage/common/port.ts'
import { withProfile } from '../support/profile.ts'
import type { Kv } from './kv.ts'
import type { Machine } from './machine.ts'
import type { Fault, Stage } from './stage.ts'

/** How long a call of a store that is down takes to fail (ms). */
const FAIL_MS = 300

export class SimStores {
  /** The stores that answer nobody. */
  readonly down = new Set<string>()
  /** The nodes that get X instead of B when they start. */
  readonly misled = new Set<string>()
  readonly #kv: Kv
  readonly #bug: string | undefined
  readonly #further: string[]
  readonly #owners = new Map<string, string>()

  /** @param areSeveral false: there is only A */
  constructor(kv: Kv, areSeveral: boolean, bug: string | undefined) {
    this.#kv = kv
    this.#bug = bug
    this.#further = areSeveral ? ['B'] : []
  }

  get letters(): string[] {
    return ['A', ...this.#further]
  }

  /** The stores of a node that starts. Every other node has them in another order. */
  readonly of = (machine: Machine): { storage: Storage; stores: Storage[] } => {
    const letters = this.#further.map((letter) => (letter === 'B' && this.misled.has(machine.name) ? 'X' : letter))
    if (machine.name.endsWith('1')) letters.reverse()
    return { storage: this.#open('A', machine), stores: letters.map((letter) => this.#open(letter, machine)) }
  }

  /** Gives C to all nodes. */
  add({ cluster, trace }: Stage): void {
    trace('the nodes are given a further store')
    this.#further.push('C')
    for (const { process, machine } of cluster.nodes) process?.stores.give(this.#open('C', machine))
  }

  /** The store that has a key of the simulated one. */
  letterOf(key: string): string {
    const [, name, log] = /^\{(\w+):(\w+)/.exec(key)!
    return name === 'sim' ? (this.#owners.get(log!) ?? 'A') : name!
  }

  #keyIn(letter: string, key: string, isWrite = false): string {
    const fragment = /^\{sim:(\d+)\}/.exec(key)?.[1]
    if (fragment !== undefined && isWrite && !this.#owners.has(fragment)) this.#owners.set(fragment, letter)
    const owner = fragment === undefined ? 'A' : (this.#owners.get(fragment) ?? letter)
    // With this bug a node takes whatever it was given for B.
    if (this.#bug === 'store-identity' && letter === 'X' && key.includes(':store-')) return this.#keyIn('B', key)
    return owner === letter ? key : key.replace('{sim:', `{${letter}:`)
  }

  #open(letter: string, machine: Machine): Storage {
    const storage = this.#kv.storage(machine)
    const name = (key: string) => this.#keyIn(letter, key)
    const anchor = (after?: Expected) => after && { ...after, key: name(after.key) }
    const call = <T>(work: () => Promise<T>) =>
      this.down.has(letter) ? machine.sleep(FAIL_MS).then(() => Promise.reject(new StorageError('it is down'))) : work()
    const wrap = (lane: Lane): Lane => ({
      setIfAbsent: (key, value, after) =>
        call(() => lane.setIfAbsent(this.#keyIn(letter, key, true), value, anchor(after))),
      get: (key) => call(() => lane.get(name(key))),
      getMany: (keys) => call(() => lane.getMany(keys.map(name))),
      set: (key, value) => call(() => lane.set(name(key), value)),
      delete: (keys) => call(() => lane.delete(keys.map(name)))
    })
    const { firstKey: find } = storage.profile
    const firstKey = find && ((first: string, last: string) => call(() => find(name(first), name(last))))
    return { ...withProfile(storage, { firstKey }), url: `sim:${letter}`, lane: (lane) => wrap(storage.lane(lane)) }
  }
}

export const storeDown: Fault = ({ stores, random }) => {
  const letter = random.pick(stores.letters)
  stores.down.add(letter)
  return { text: `store ${letter} is down`, end: () => void stores.down.delete(letter) }
}

/** If all nodes get the wrong store, none of them remembers what the right one has. */
export const wrongStore: Fault = ({ stores, cluster, random }) => {
  const slots = random.next() < 0.5 ? cluster.nodes : [random.pick(cluster.nodes)]
  const restart = (change: 'add' | 'delete') => {
    for (const slot of slots) slot.kill(false)
    for (const slot of slots) stores.misled[change](slot.name)
    for (const slot of slots) slot.start()
  }
  restart('add')
  return { text: `${slots.map(({ name }) => name).join(' ')} restart with a wrong store`, end: () => restart('delete') }
}

/** With the bug `store-stays`, the store of a fragment follows from its number, until the returned function is called. */
export function storeWrongly(bug: string | undefined): () => void {
  const { of } = StoreLayout.prototype
  if (bug === 'store-stays')
    StoreLayout.prototype.of = function (fragment) {
      return fragment % this.count
    }
  return () => Object.assign(StoreLayout.prototype, { of })
}
