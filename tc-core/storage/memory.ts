// The in-memory engine, for tests and for the warm-up of a node: nothing survives the process.
import {
  checkExpected,
  checkSize,
  type Expected,
  embeddedProfile,
  type Lane,
  MAX_VALUE_BYTES,
  type Storage
} from './common/port.ts'

/** The data, shared by all storages of a simulated cluster. */
export class MemoryData {
  readonly values = new Map<string, Buffer>()
  readonly deleted = new Map<string, Buffer>()
}

export function openMemory(data = new MemoryData()): Storage {
  return {
    url: 'memory:',
    profile: embeddedProfile(async (first, last) => firstKeyIn(data.values.keys(), first, last)),
    maxValueBytes: MAX_VALUE_BYTES,
    lane: () => new MemoryLane(data),
    close: async () => {}
  }
}

export function firstKeyIn(keys: Iterable<string>, first: string, last: string): string | null {
  let found: string | null = null
  for (const key of keys) if (key >= first && key <= (found ?? last)) found = key
  return found
}

export class MemoryLane implements Lane {
  protected readonly data: MemoryData

  constructor(data: MemoryData) {
    this.data = data
  }

  async setIfAbsent(key: string, value: Uint8Array, after?: Expected): Promise<boolean> {
    checkSize(value, MAX_VALUE_BYTES)
    const copy = Buffer.from(value)
    const { values } = this.data
    const { isNew, earlier } = await this.run('setIfAbsent', key, () => {
      const isNew = !values.has(key)
      if (isNew) values.set(key, copy)
      return { isNew, earlier: after && values.get(after.key) }
    })
    if (after) checkExpected(after, earlier ?? null)
    return isNew
  }

  get(key: string): Promise<Buffer | null> {
    return this.run('get', key, () => this.read(key))
  }

  getMany(keys: readonly string[]): Promise<(Buffer | null)[]> {
    return this.run('getMany', keys[0] ?? '', () => keys.map((key) => this.read(key)))
  }

  async set(key: string, value: Uint8Array): Promise<void> {
    checkSize(value, MAX_VALUE_BYTES)
    const copy = Buffer.from(value)
    await this.run('set', key, () => this.data.values.set(key, copy))
  }

  delete(keys: readonly string[]): Promise<void> {
    return this.run('delete', keys[0] ?? '', () => {
      for (const key of keys) {
        const value = this.data.values.get(key)
        if (value) this.data.deleted.set(key, value)
        this.data.values.delete(key)
      }
    })
  }

  protected read(key: string): Buffer | null {
    return this.data.values.get(key) ?? null
  }

  /** Tests override this to inject faults. */
  protected run<T>(_kind: keyof Lane, _key: string, effect: () => T): Promise<T> {
    return Promise.resolve().then(effect)
  }
}
