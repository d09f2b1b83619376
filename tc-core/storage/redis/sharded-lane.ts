// A lane of a Redis Cluster. While a slot migrates, its keys are on two nodes, so the order of a connection does not
// help: each write waits for earlier calls.

import { LaneQueue } from '../common/lane-queue.ts'
import {
  checkExpected,
  checkSize,
  chunked,
  type Expected,
  type Lane,
  MAX_VALUE_BYTES,
  StorageError
} from '../common/port.ts'
import { bytesIn, isWritten, KEYS_PER_DELETE, KEYS_PER_READ, valuesIn } from './lane.ts'
import { type Command, KEY_BY_KEY, type Shards } from './shards.ts'
import { slotOf } from './slots.ts'
import type { RedisTuning } from './tuning.ts'

/** What all commands of one call have in common. */
type Call = Pick<Command, 'lane' | 'end'>

export class ShardedLane implements Lane {
  readonly #shards: Shards
  readonly #lane: number
  readonly #tuning: RedisTuning
  readonly #queue = new LaneQueue()
  #calls = 0

  constructor(shards: Shards, lane: number, tuning: RedisTuning) {
    this.#shards = shards
    this.#lane = lane
    this.#tuning = tuning
  }

  async #run<T>(kind: 'read' | 'write', work: (call: Call) => Promise<T>): Promise<T> {
    const { operationMs, maxCalls } = this.#tuning
    if (this.#calls >= maxCalls) throw new StorageError(`${maxCalls} requests wait in one lane, and that is the limit`)
    const end = performance.now() + operationMs
    this.#calls++
    await this.#queue.enter(kind)
    try {
      if (performance.now() >= end)
        throw new StorageError(`not begun within ${operationMs} ms, behind earlier requests`)
      return await work({ lane: this.#lane, end })
    } finally {
      this.#calls--
      this.#queue.leave(kind)
    }
  }

  async setIfAbsent(key: string, bytes: Uint8Array, after?: Expected): Promise<boolean> {
    checkSize(bytes, MAX_VALUE_BYTES)
    const value = Buffer.from(bytes)
    return this.#run('write', async (call) => {
      // The read is pipelined behind the write. That keeps their order only on one connection, and only if the write is
      // not sent again.
      let isInOrder = after !== undefined && slotOf(after.key) === slotOf(key)
      const [reply, earlier] = await Promise.all([
        this.#shards.send({ ...call, name: 'SETNX', keys: [key], value }, () => (isInOrder = false)),
        isInOrder ? this.#get(call, after!.key) : null
      ])
      if (after) checkExpected(after, isInOrder ? earlier : await this.#get(call, after.key))
      return isWritten(reply)
    })
  }

  get(key: string): Promise<Buffer | null> {
    return this.#run('read', (call) => this.#get(call, key))
  }

  async #get(call: Call, key: string): Promise<Buffer | null> {
    return bytesIn('GET', await this.#shards.send({ ...call, name: 'GET', keys: [key] }))
  }

  getMany(keys: readonly string[]): Promise<(Buffer | null)[]> {
    return this.#run('read', (call) => lastOneLast(chunked(keys, KEYS_PER_READ), (part) => this.#mget(call, part)))
  }

  async #mget(call: Call, keys: readonly string[]): Promise<(Buffer | null)[]> {
    const reply = await this.#sendTogether({ ...call, name: 'MGET', keys })
    // The end of a log always has missing keys, and a migrating slot answers no MGET with those.
    return reply === KEY_BY_KEY ? lastOneLast(keys, async (key) => [await this.#get(call, key)]) : valuesIn(reply, keys)
  }

  async set(key: string, bytes: Uint8Array): Promise<void> {
    checkSize(bytes, MAX_VALUE_BYTES)
    const value = Buffer.from(bytes)
    await this.#run('write', (call) => this.#shards.send({ ...call, name: 'SET', keys: [key], value }))
  }

  async delete(keys: readonly string[]): Promise<void> {
    const remove = async (call: Call, keys: readonly string[]) => {
      if ((await this.#sendTogether({ ...call, name: 'DEL', keys })) !== KEY_BY_KEY) return
      await Promise.all(keys.map((key) => this.#shards.send({ ...call, name: 'DEL', keys: [key] })))
    }
    const parts = chunked(keys, KEYS_PER_DELETE)
    await this.#run('write', async (call) => {
      for (const part of parts) await remove(call, part)
    })
  }

  #sendTogether(command: Command) {
    return new Set(command.keys.map(slotOf)).size === 1 ? this.#shards.send(command) : KEY_BY_KEY
  }
}

/** Reads all parts at once, except the last one: see Lane.getMany. */
async function lastOneLast<Part, Value>(
  parts: readonly Part[],
  read: (part: Part) => Promise<Value[]>
): Promise<Value[]> {
  const values = await Promise.all(parts.slice(0, -1).map(read))
  return parts.length === 0 ? [] : [...values.flat(), ...(await read(parts.at(-1)!))]
}
