// A lane of a Redis-compatible store with one leader for all keys. Its channel keeps the calls in order.

import {
  checkExpected,
  checkSize,
  chunked,
  type Expected,
  type Lane,
  MAX_VALUE_BYTES,
  StorageError
} from '../common/port.ts'
import type { Channel } from './channel.ts'
import type { Reply } from './connection.ts'

/** Keys per MGET. Values are at most 1 MiB, so this limits the size of a reply. Replay reads 32 keys at a time. */
export const KEYS_PER_READ = 8
export const KEYS_PER_DELETE = 128

export class RedisLane implements Lane {
  readonly #channel: Channel

  constructor(channel: Channel) {
    this.#channel = channel
  }

  async setIfAbsent(key: string, value: Uint8Array, after?: Expected): Promise<boolean> {
    checkSize(value, MAX_VALUE_BYTES)
    // The read is pipelined behind the write, so it costs no round trip of its own.
    const [reply, earlier] = await Promise.all([
      this.#channel.call(false, ['SETNX', key, Buffer.from(value)]),
      after ? this.get(after.key) : null
    ])
    const written = isWritten(reply)
    if (after) checkExpected(after, earlier)
    return written
  }

  async get(key: string): Promise<Buffer | null> {
    return bytesIn('GET', await this.#channel.call(true, ['GET', key]))
  }

  async getMany(keys: readonly string[]): Promise<(Buffer | null)[]> {
    const parts = chunked(keys, KEYS_PER_READ)
    const last = parts.pop()
    const values = await Promise.all(parts.map((part) => this.#mget(part)))
    return last ? [...values.flat(), ...(await this.#mget(last))] : []
  }

  async #mget(keys: readonly string[]): Promise<(Buffer | null)[]> {
    return valuesIn(await this.#channel.call(true, ['MGET', ...keys]), keys)
  }

  async set(key: string, value: Uint8Array): Promise<void> {
    checkSize(value, MAX_VALUE_BYTES)
    await this.#channel.call(false, ['SET', key, Buffer.from(value)])
  }

  /** Ignores the number of deleted keys: some engines return the number of requested ones. */
  async delete(keys: readonly string[]): Promise<void> {
    await Promise.all(chunked(keys, KEYS_PER_DELETE).map((part) => this.#channel.call(false, ['DEL', ...part])))
  }
}

export function isWritten(reply: Reply): boolean {
  if (reply !== 0 && reply !== 1) throw unexpectedReply('SETNX', reply)
  return reply === 1
}

export function valuesIn(reply: Reply, keys: readonly string[]): (Buffer | null)[] {
  if (!Array.isArray(reply) || reply.length !== keys.length) throw unexpectedReply('MGET', reply)
  return reply.map((value) => bytesIn('MGET', value))
}

export function bytesIn(command: string, reply: Reply): Buffer | null {
  if (reply !== null && !Buffer.isBuffer(reply)) throw unexpectedReply(command, reply)
  return reply
}

export function unexpectedReply(command: string, reply: Reply): StorageError {
  return new StorageError(`the answer to ${command} cannot be understood: ${String(reply).slice(0, 100)}`, {
    kind: 'replies'
  })
}
