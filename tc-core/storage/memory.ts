// The in-memory engine, for tests and the simulator: a map with injectable faults, all of which were seen in real engines.
import {
  checkExpected,
  checkSize,
  type Expected,
  type Lane,
  MAX_VALUE_BYTES,
  type Storage,
  StorageError
} from './common/port.ts'

/** Decides for each operation what goes wrong. The engine itself uses no random numbers. */
export interface Faults {
  /** Delay before an operation takes effect (ms). Lanes do not wait for each other, so this also reorders operations between lanes. */
  delay(op: Op): number
  /** The outcome of a write: success, or an error after which the write was applied, was lost, or is applied later. */
  fate(op: Op): 'ok' | 'error-applied' | 'error-lost' | 'error-late'
  /** Delay until an `error-late` operation takes effect (ms). */
  lateness(op: Op): number
  /** Whether a read of a deleted key returns its old value. Some engines bring deleted keys back. */
  resurrects(key: string): boolean
  sleep(ms: number): Promise<void>
}

export interface Op {
  readonly kind: 'setIfAbsent' | 'get' | 'getMany' | 'set' | 'delete'
  readonly key: string
  readonly lane: string
}

/** The data, shared by all storages of a simulated cluster. */
export class MemoryData {
  readonly values = new Map<string, Buffer>()
  readonly deleted = new Map<string, Buffer>()
}

export function openMemory(data = new MemoryData(), faults?: Faults): Storage {
  return {
    url: 'memory:',
    linearizableReads: true,
    maxValueBytes: MAX_VALUE_BYTES,
    embedded: true,
    lane: (name) => new MemoryLane(data, faults, name),
    close: async () => {}
  }
}

class MemoryLane implements Lane {
  readonly #data: MemoryData
  readonly #faults: Faults | undefined
  readonly #name: string
  #last: Promise<unknown> = Promise.resolve()

  constructor(data: MemoryData, faults: Faults | undefined, name: string) {
    this.#data = data
    this.#faults = faults
    this.#name = name
  }

  async setIfAbsent(key: string, value: Uint8Array, after?: Expected): Promise<boolean> {
    checkSize(value, MAX_VALUE_BYTES)
    const copy = Buffer.from(value)
    const { values } = this.#data
    const { isNew, earlier } = await this.#run({ kind: 'setIfAbsent', key, lane: this.#name }, () => {
      const isNew = !values.has(key)
      if (isNew) values.set(key, copy)
      return { isNew, earlier: after && values.get(after.key) }
    })
    if (after) checkExpected(after, earlier ?? null)
    return isNew
  }

  get(key: string): Promise<Buffer | null> {
    return this.#run({ kind: 'get', key, lane: this.#name }, () => this.#read(key))
  }

  getMany(keys: readonly string[]): Promise<(Buffer | null)[]> {
    return this.#run({ kind: 'getMany', key: keys[0] ?? '', lane: this.#name }, () =>
      keys.map((key) => this.#read(key))
    )
  }

  async set(key: string, value: Uint8Array): Promise<void> {
    checkSize(value, MAX_VALUE_BYTES)
    const copy = Buffer.from(value)
    await this.#run({ kind: 'set', key, lane: this.#name }, () => this.#data.values.set(key, copy))
  }

  delete(keys: readonly string[]): Promise<void> {
    return this.#run({ kind: 'delete', key: keys[0] ?? '', lane: this.#name }, () => {
      for (const key of keys) {
        const value = this.#data.values.get(key)
        if (value) this.#data.deleted.set(key, value)
        this.#data.values.delete(key)
      }
    })
  }

  #read(key: string): Buffer | null {
    const value = this.#data.values.get(key)
    if (value) return value
    const old = this.#data.deleted.get(key)
    return old && this.#faults?.resurrects(key) ? old : null
  }

  /** Runs operations one after the other, as over one connection. */
  #run<T>(op: Op, effect: () => T): Promise<T> {
    const faults = this.#faults
    if (!faults) return Promise.resolve().then(effect)
    const turn = this.#last.then(() => faults.sleep(faults.delay(op)))
    this.#last = turn
    return turn.then(() => {
      const fate = faults.fate(op)
      if (fate === 'error-late') void faults.sleep(faults.lateness(op)).then(effect)
      const result = fate === 'ok' || fate === 'error-applied' ? effect() : undefined
      if (fate !== 'ok') throw new StorageError(`injected: ${fate}`)
      return result as T
    })
  }
}
