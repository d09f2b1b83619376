// A store that does one thing at a time, so that every call takes something from all others. Like etcd's engine, a lane
// sends a call when its previous one is answered.

import type { Lane, Storage } from '../../tc-core/storage/common/port.ts'
import type { Machine } from '../bench/scale/machine.ts'
import { storeWith } from '../support/profile.ts'

/** In ms. */
const COST = { write: 3, read: 1, key: 0.05, kilobyte: 0.02, travel: 3 }

export class Store {
  readonly values = new Map<string, Buffer>()
  /** The machines whose calls travel for longer (ms). */
  readonly slowPaths = new Map<Machine, number>()
  bytes = 0
  mostBytes = 0
  mostKeys = 0
  readonly #quotaBytes: number
  #freeAt = 0

  constructor(quotaBytes = 2 ** 31) {
    this.#quotaBytes = quotaBytes
  }

  #put(key: string, value: Uint8Array | null): true {
    this.bytes += (value?.length ?? 0) - (this.values.get(key)?.length ?? 0)
    if (value) this.values.set(key, Buffer.from(value))
    else this.values.delete(key)
    this.mostBytes = Math.max(this.mostBytes, this.bytes)
    this.mostKeys = Math.max(this.mostKeys, this.values.size)
    return true
  }

  #call<T>(machine: Machine, ms: number, effect: () => T): Promise<T> {
    const { time } = machine.world
    machine.count('io', 2)
    return new Promise((resolve) =>
      time.at(machine.doneAt, () => {
        const result = effect()
        this.#freeAt = Math.max(this.#freeAt, time.now) + ms
        time.at(this.#freeAt + (this.slowPaths.get(machine) ?? COST.travel), () => machine.enter(() => resolve(result)))
      })
    )
  }

  #lane(machine: Machine): Lane {
    let last: Promise<unknown> = Promise.resolve()
    const call = <T>(ms: number, effect: () => T) =>
      (last = last.then(() => this.#call(machine, ms, effect))) as Promise<T>
    const writeMs = ({ length }: Uint8Array) => COST.write + (COST.kilobyte * length) / 1000
    const read = (key: string) => this.values.get(key) ?? null
    return {
      setIfAbsent: (key, value) => call(writeMs(value), () => !this.values.has(key) && this.#put(key, value)),
      set: (key, value) => call(writeMs(value), () => void this.#put(key, value)),
      get: (key) => call(COST.read, () => read(key)),
      getMany: (keys) => call(COST.read + COST.key * keys.length, () => keys.map(read)),
      delete: (keys) => call(COST.write + COST.key * keys.length, () => void keys.map((key) => this.#put(key, null)))
    }
  }

  storageOf(machine: Machine): Storage {
    const member = { name: 'store', address: 'store', role: 'leader', trouble: null, lag: 0 } as const
    return {
      url: 'sim:',
      ...storeWith({ quorumWrites: true, linearizableReads: true }),
      maxValueBytes: 2 ** 26,
      lane: () => this.#lane(machine),
      members: async () => [[{ ...member, usedBytes: this.bytes, quotaBytes: this.#quotaBytes }]],
      close: async () => {}
    }
  }
}
