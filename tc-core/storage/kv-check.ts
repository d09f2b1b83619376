// `kv-check`: tests a store before it is used, with the conformance suite and a short benchmark. It uses its own keys
// and deletes them afterwards.

import { randomBytes } from 'node:crypto'
import { systemRuntime } from '../base/runtime.ts'
import { withDeadline } from '../base/timing.ts'
import { CommandMissing, type Lane, type Storage, StorageError } from './common/port.ts'
import { CHECKS, isOutage, isWrongReply } from './conformance.ts'
import { openStorage } from './open.ts'

export interface CheckResult {
  readonly name: string
  readonly why: string
  readonly ms: number
  /** Null: the check passed. */
  readonly error: string | null
  /** The store failed or was too slow, so the error says nothing about the guarantee. */
  readonly isUndecided: boolean
  /** The command without which the store could not be checked. */
  readonly missingCommand: string | null
}

export interface Rate {
  readonly lanes: number
  readonly perSecond: number
  readonly p50: number
  readonly p99: number
}

const CHECK_MS = 60_000
/** Maximum number of appends per measurement. It limits memory use and the number of keys to delete. */
const MAX_APPENDS = 50_000
const VALUE = Buffer.alloc(2048, 'x')
const DELETES_AT_ONCE = 100
/** With this many random prefixes, every shard that has more than a few slots gets one. */
const PREFIX_TRIES = 20_000

/** Opens another connection to the same data each time. */
export type Opener = () => Promise<Storage>

/** Each `memory:` store has its own data, so all connections have to share one store here. */
export function openerOf(url: string): Opener {
  if (!url.startsWith('memory:')) return () => openStorage(url)
  const one = openStorage(url)
  return async () => ({ ...(await one), close: async () => {} })
}

function newPrefix(): string {
  return `{kv-check:${randomBytes(6).toString('hex')}}:`
}

/** For each shard of a store, a key prefix that belongs to that shard. */
function prefixesOf(storage: Storage): Map<string, string> {
  const { shardOf } = storage
  const prefixes = Array.from({ length: shardOf ? PREFIX_TRIES : 1 }, newPrefix)
  return new Map(prefixes.map((prefix) => [shardOf?.(prefix) ?? '', prefix]))
}

export class KvCheck {
  readonly #open: Opener
  readonly #prefix: string
  readonly #keys = new Set<string>()

  /** @param prefix the prefix of the check's keys, which decides which shard is checked */
  constructor(open: Opener, prefix = newPrefix()) {
    this.#prefix = prefix
    this.#open = open
  }

  #key(name: string): string {
    const key = this.#prefix + name
    this.#keys.add(key)
    return key
  }

  /** What the store reports about itself. Rejects if it cannot be opened. */
  async about(): Promise<Pick<Storage, 'url' | 'profile'> & { readonly prefixes: ReadonlyMap<string, string> }> {
    const storage = await this.#withStorage(async (storage) => storage)
    return { url: storage.url, profile: storage.profile, prefixes: prefixesOf(storage) }
  }

  /**
   * The settings that can lose confirmed writes, which a running server reports as the problem `store-unsafe`, and the
   * members whose settings are unknown, because they do not answer.
   */
  settings(): Promise<{ readonly unsafe: string[]; readonly unknown: string[] }> {
    return this.#withStorage(async (storage) => {
      const members = (await storage.members?.())?.flat() ?? []
      const silent = members.filter(({ role, trouble }) => role === 'unknown' && trouble !== null)
      return {
        unsafe: members.flatMap(({ name, unsafe = [] }) => unsafe.map((reason) => `${name}: ${reason}`)),
        unknown: silent.map(({ name, trouble }) => `${name}: ${trouble}`)
      }
    })
  }

  /** Runs the checks one after the other, each with its own connections. */
  async *conformance(): AsyncGenerator<CheckResult> {
    for (const check of CHECKS) {
      const opened: Promise<Storage>[] = []
      const began = performance.now()
      const open = () => {
        const storage = this.#open()
        opened.push(storage)
        return storage
      }
      const failure = await failureOf(check.run(open, (name) => this.#key(name)))
      yield { name: check.name, why: check.why, ms: performance.now() - began, ...failure }
      for (const storage of opened) await storage.then((s) => s.close()).catch(() => {})
    }
  }

  /**
   * Writes values of 2 KiB for `ms`, one at a time per lane, as the leaders of that many fragments do. Rejects with
   * StorageError.
   */
  measure(lanes: number, ms: number): Promise<Rate> {
    return this.#withStorage(async (storage) => {
      const took: number[] = []
      const began = performance.now()
      const write = async (lane: Lane, name: string) => {
        for (let i = 0; performance.now() - began < ms && took.length < MAX_APPENDS; i++) {
          const start = performance.now()
          await lane.setIfAbsent(this.#key(`${name}:${i}`), VALUE)
          took.push(performance.now() - start)
        }
      }
      await Promise.all(Array.from({ length: lanes }, (_, i) => write(storage.lane(`${i}`), `append-${lanes}-${i}`)))
      const seconds = (performance.now() - began) / 1000
      took.sort((a, b) => a - b)
      const at = (part: number) => took[Math.floor(took.length * part)] ?? Number.NaN
      return { lanes, perSecond: took.length / seconds, p50: at(0.5), p99: at(0.99) }
    })
  }

  /** Deletes all keys that were used. Returns false if the store fails to do so. */
  async clean(): Promise<boolean> {
    const keys = [...this.#keys]
    try {
      await this.#withStorage(async (storage) => {
        const lane = storage.lane('clean')
        for (let i = 0; i < keys.length; i += DELETES_AT_ONCE) await lane.delete(keys.slice(i, i + DELETES_AT_ONCE))
      })
      return true
    } catch {
      return false
    }
  }

  async #withStorage<T>(work: (storage: Storage) => Promise<T>): Promise<T> {
    const storage = await this.#open()
    try {
      return await work(storage)
    } finally {
      await storage.close()
    }
  }
}

async function failureOf(check: Promise<void>): Promise<Pick<CheckResult, 'error' | 'isUndecided' | 'missingCommand'>> {
  try {
    await withDeadline(systemRuntime, CHECK_MS, check, () => {
      throw new StorageError(`the check did not end within ${CHECK_MS / 1000} s`)
    })
    return { error: null, isUndecided: false, missingCommand: null }
  } catch (error) {
    const failed = error instanceof StorageError ? 'the store failed: ' : ''
    const prefix = isWrongReply(error) ? 'replies seem to come out of order: ' : failed
    const missingCommand = error instanceof CommandMissing ? error.command : null
    return { error: prefix + (error as Error).message, isUndecided: isOutage(error), missingCommand }
  }
}
