// A store whose calls wait for a check whenever it may have failed over, and fail while it is being repaired.
import { invariant } from '../../base/invariant.ts'
import type { Clock } from '../../base/runtime.ts'
import type { Journal } from '../../replication/journal.ts'
import { isSegmentKey, isTrimmableKey } from '../../replication/keys.ts'
import { retry } from '../../replication/slot.ts'
import { type Lane, type Storage, StorageError, StorageWrapper } from '../../storage/common/port.ts'
import type { StoreRepair } from './store-repair.ts'

interface Options {
  readonly storage: Storage
  readonly journal: Journal
  readonly repair: StoreRepair
  readonly clock: Clock
  /** The process has stopped, or halted. */
  abandoned(): boolean
}

export class CheckedStorage extends StorageWrapper {
  protected readonly inner: Storage
  readonly #options: Options
  /** The calls that wait for the running check, in order. */
  readonly #held: { go(): void; fail(error: unknown): void }[] = []
  /** Counts the checks that have failed during a roll call. See `isOvertaken`. */
  #steps = 0

  constructor(options: Options) {
    super()
    this.inner = options.storage
    this.#options = options
  }

  lane(name: string): Lane {
    const plain = this.inner.lane(name)
    // Heartbeats are never held, so that a process that repairs is not taken for dead.
    if (name === 'pulse' || this.profile.embedded) return plain
    const checked = this.#checked(plain, name === 'meta')
    // Decide at each call, because the store may not be open yet.
    const lane = () => (this.#options.repair.isPossible ? checked : plain)
    return {
      setIfAbsent: (key, value, after) => lane().setIfAbsent(key, value, after),
      get: (key) => lane().get(key),
      getMany: (keys) => lane().getMany(keys),
      set: (key, value) => lane().set(key, value),
      delete: (keys, cover) => lane().delete(keys, cover)
    }
  }

  #checked(lane: Lane, isMeta: boolean): Lane {
    const { journal, repair, clock } = this.#options
    // A value that has to wait is copied, because callers may reuse their buffers at once.
    const lasting = (value: Uint8Array) => (this.#mustWait ? Buffer.from(value) : value)
    return {
      setIfAbsent: async (key, value, after) => {
        const segment = isSegmentKey(key) && Buffer.from(value)
        const bytes = segment || lasting(value)
        const isWritten = await this.#call(() => lane.setIfAbsent(key, bytes, after))
        if (isWritten && segment) journal.keepChore('segment', key, segment)
        return isWritten
      },
      get: (key) => this.#call(() => lane.get(key)),
      getMany: async (keys) => {
        if (!isMeta) return this.#call(() => lane.getMany(keys))
        // The cluster log is read every second, so watching for a roll call needs no statement of its own.
        const since = clock.steady()
        const [note, ...values] = await this.#call(() => lane.getMany([repair.keys.rollCall, ...keys]))
        if (this.#held.length === 0) repair.notice(note, since)
        return values
      },
      set: (key, value) => {
        const bytes = lasting(value)
        return this.#call(() => lane.set(key, bytes))
      },
      delete: async (keys, cover) => {
        await this.#call(() => lane.delete(keys, cover))
        if (keys.length > 0 && keys.every(isTrimmableKey))
          journal.keepChore('deletion', cover ?? '', Buffer.from(JSON.stringify(keys)))
      }
    }
  }

  get #mustWait(): boolean {
    return this.#options.journal.isInDoubt || this.#held.length > 0
  }

  #call<T>(work: () => Promise<T>): Promise<T> {
    if (!this.#mustWait) return this.#run(work)
    return new Promise((resolve, fail) => {
      if (this.#held.push({ go: () => resolve(this.#run(work)), fail }) === 1) void this.#check()
    })
  }

  async #run<T>(work: () => Promise<T>): Promise<T> {
    const steps = this.#steps
    try {
      const result = await work()
      if (this.isOvertaken(steps))
        throw new StorageError('the answer is from before a repair of the store', { kind: 'repair' })
      return result
    } catch (error) {
      this.#options.journal.doubt()
      throw error
    }
  }

  /**
   * Whether a repair has taken a step since a call began. Its answer may then come from the former primary, and this
   * process has vouched for the store without knowing it.
   */
  isOvertaken(stepsAtCall: number): boolean {
    return stepsAtCall !== this.#steps
  }

  /** Runs one step of the repair, and then releases or fails the held calls. Their retries drive the repair on. */
  async #check(): Promise<void> {
    const { journal, repair } = this.#options
    journal.isInDoubt = false
    try {
      const hasChores = await repair.check()
      invariant(!repair.rollCall.isOpen, 'no log is used while a roll call is open')
      for (const { go } of this.#held.splice(0)) go()
      if (hasChores) this.repeatChores().catch(() => {})
    } catch (error) {
      if (repair.rollCall.isOpen) this.#steps++
      journal.doubt()
      for (const { fail } of this.#held.splice(0)) fail(error)
    }
  }

  /** Fills the holes in the history and the counts, and deletes again what the failover has brought back. */
  async repeatChores(): Promise<void> {
    const { journal, repair, clock, abandoned } = this.#options
    const lane = this.inner.lane('chores')
    const access = { lane, abandoned, sleep: (ms: number) => clock.sleep(ms), onTrouble: () => {} }
    for (const { kind, key, bytes } of journal.chores) {
      const repeat = async () =>
        kind === 'deletion'
          ? lane.delete(JSON.parse(String(bytes)), key || undefined)
          : repair.putBackSegment(key, bytes)
      if (!abandoned()) await retry(access, () => this.#call(repeat))
    }
  }

  close(): Promise<void> {
    return this.inner.close()
  }
}
