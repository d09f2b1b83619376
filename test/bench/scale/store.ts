// The store of the simulation: it has no limit, and confirms a write in about a millisecond. A call costs its process a write and a read.

import type { Lane, Storage } from '../../../tc-core/storage/common/port.ts'
import { storeWith } from '../../support/profile.ts'
import { type Machine, NETWORK_MS } from './machine.ts'

const WRITE_MS = 1

/** @param values shared by all machines */
export function storageOf(machine: Machine, values: Map<string, Buffer>): Storage {
  const { time, random } = machine.world
  const lane = (): Lane => {
    let last = 0
    const call = <T>(isWrite: boolean, effect: () => T) =>
      new Promise<T>((resolve) => {
        machine.count('io')
        machine.count('writes')
        const ms = isWrite ? WRITE_MS * (0.75 + random.next() / 2) : 2 * NETWORK_MS
        last = Math.max(last, time.now + machine.debt + ms)
        time.at(last, () => {
          const result = effect()
          machine.enter(() => {
            machine.count('io')
            resolve(result)
          })
        })
      })
    return {
      setIfAbsent: (key, value) => call(true, () => !values.has(key) && Boolean(values.set(key, Buffer.from(value)))),
      set: (key, value) => call(true, () => void values.set(key, Buffer.from(value))),
      get: (key) => call(false, () => values.get(key) ?? null),
      getMany: (keys) => call(false, () => keys.map((key) => values.get(key) ?? null)),
      delete: (keys) => call(true, () => void keys.map((key) => values.delete(key)))
    }
  }
  return { url: 'sim:', ...storeWith({ linearizableReads: true }), maxValueBytes: 2 ** 26, lane, close: async () => {} }
}
