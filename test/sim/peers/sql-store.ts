// The simulated store as the SQL engine reaches it: appends, other writes and reads each have one connection, on which
// statements wait in line.

import { type Kind, LaneQueue } from '../../../tc-core/storage/common/lane-queue.ts'
import type { FirstKey } from '../../../tc-core/storage/common/port.ts'
import { chunked, type Lane, type Primary, type Storage } from '../../../tc-core/storage/common/port.ts'
import { withProfile } from '../../support/profile.ts'
import type { Kv } from '../kv.ts'
import type { Machine } from '../machine.ts'

const MAX_READS = 64

export class SqlStore {
  readonly storage: Storage
  statements = 0
  /** Calls that have not ended. */
  open = 0
  /** Can delay or fail the answer to an append. */
  beforeAnswer: ((key: string) => Promise<void>) | undefined
  readonly #plain: Storage
  readonly #machine: Machine
  readonly #statementMs: number
  readonly #queues = new Map<string, LaneQueue>()
  readonly #lines: Record<string, Promise<unknown>> = {}
  #appends: (() => Promise<unknown>)[] = []

  /** @param statementMs the longest time of a statement; the shortest is half of it */
  constructor(kv: Kv, machine: Machine, statementMs: number) {
    this.#plain = kv.storage(machine)
    this.#machine = machine
    this.#statementMs = statementMs
    const { read, insert, replication } = kv.primary(machine)
    const primary: Primary = {
      replication,
      read: async (keys, bytes) => (keys.length > 0 ? this.#statement('reads', () => read(keys, bytes)) : []),
      insert: (...args) => this.#statement('writes', () => insert(...args))
    }
    const firstKey: FirstKey = (...range) => this.#statement('reads', () => this.#plain.profile.firstKey!(...range))
    this.storage = { ...withProfile(this.#plain, { primary, firstKey }), lane: (name) => this.#lane(name) }
  }

  #statement<T>(connection: string, work: () => Promise<T>): Promise<T> {
    const result = Promise.resolve(this.#lines[connection]).then(async () => {
      this.statements++
      const working = work()
      const ms = (this.#statementMs + this.#machine.below(this.#statementMs + 1)) / 2
      await Promise.allSettled([working, this.#machine.sleep(ms)])
      return working
    })
    this.#lines[connection] = result.catch(() => {})
    return result
  }

  /** Those that wait together become one statement. */
  async #append(work: () => Promise<boolean>): Promise<boolean> {
    let result!: Promise<boolean>
    if (this.#appends.push(() => (result = work())) === 1)
      void this.#statement('appends', () => Promise.allSettled(this.#appends.splice(0).map((send) => send())))
    await this.#lines.appends
    return result
  }

  #lane(name: string): Lane {
    const queue = this.#queues.get(name) ?? new LaneQueue()
    this.#queues.set(name, queue)
    const lane = this.#plain.lane(name)
    const inOrder = async <T>(kind: Kind, work: () => Promise<T>) => {
      this.open++
      await queue.enter(kind)
      return work().finally(() => {
        this.open--
        queue.leave(kind)
      })
    }
    const getMany = (keys: readonly string[]) =>
      inOrder('read', async () => {
        const values = []
        for (const some of chunked(keys, MAX_READS))
          values.push(...(await this.#statement('reads', () => lane.getMany(some))))
        return values
      })
    return {
      getMany,
      get: async (key) => (await getMany([key]))[0]!,
      setIfAbsent: (key, bytes, after) => {
        const value = Buffer.from(bytes)
        const appending = inOrder('write', () => this.#append(() => lane.setIfAbsent(key, value, after)))
        return appending.finally(() => this.beforeAnswer?.(key))
      },
      set: (key, bytes) => {
        const value = Buffer.from(bytes)
        return inOrder('write', () => this.#statement('writes', () => lane.set(key, value)))
      },
      delete: (keys, cover) => inOrder('write', () => this.#statement('writes', () => lane.delete(keys, cover)))
    }
  }
}
