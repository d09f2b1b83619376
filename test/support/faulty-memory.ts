// The in-memory engine with injectable faults, all of which were seen in real engines.
import { type Lane, type Storage, StorageError } from '../../tc-core/storage/common/port.ts'
import { type MemoryData, MemoryLane, openMemory } from '../../tc-core/storage/memory.ts'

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

export function openFaultyMemory(data: MemoryData, faults: Faults): Storage {
  return { ...openMemory(data), lane: (name) => new FaultyLane(data, faults, name) }
}

class FaultyLane extends MemoryLane {
  readonly #faults: Faults
  readonly #name: string
  #last: Promise<unknown> = Promise.resolve()

  constructor(data: MemoryData, faults: Faults, name: string) {
    super(data)
    this.#faults = faults
    this.#name = name
  }

  protected override read(key: string): Buffer | null {
    const old = this.data.deleted.get(key)
    return super.read(key) ?? (old && this.#faults.resurrects(key) ? old : null)
  }

  /** Runs operations one after the other, as over one connection. */
  protected override run<T>(kind: keyof Lane, key: string, effect: () => T): Promise<T> {
    const faults = this.#faults
    const op = { kind, key, lane: this.#name }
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
