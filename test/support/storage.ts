// A store whose operations a test can watch, delay and fail.

import type { Lane, Storage } from '../../tc-core/storage/common/port.ts'
import { type MemoryData, openMemory } from '../../tc-core/storage/memory.ts'

/** A memory store that passes each operation to the test. `read` is a getMany that is about to be answered. */
export function controlled(
  data: MemoryData,
  control: { before(kind: string, key: string): Promise<void> | void }
): Storage {
  const storage = openMemory(data)
  return {
    ...storage,
    lane: (name) => {
      const lane = storage.lane(name)
      const through = async <T>(kind: string, key: string, operation: () => Promise<T>): Promise<T> => {
        await control.before(kind, key)
        return operation()
      }
      const wrapped: Lane = {
        setIfAbsent: (key, value, after) => through('setIfAbsent', key, () => lane.setIfAbsent(key, value, after)),
        get: (key) => through('get', key, () => lane.get(key)),
        getMany: async (keys) => {
          const values = await through('getMany', keys[0] ?? '', () => lane.getMany(keys))
          await control.before('read', keys[0] ?? '')
          return values
        },
        set: (key, value) => through('set', key, () => lane.set(key, value)),
        delete: (keys) => through('delete', keys[0] ?? '', () => lane.delete(keys))
      }
      return wrapped
    }
  }
}

/** A gate: operations wait while it is closed. */
export function gate() {
  let waiting: (() => void)[] = []
  let closed = false
  return {
    close: () => void (closed = true),
    open: () => {
      closed = false
      for (const go of waiting) go()
      waiting = []
    },
    get waiting() {
      return waiting.length
    },
    pass: (): Promise<void> => (closed ? new Promise((resolve) => waiting.push(resolve)) : Promise.resolve())
  }
}
