// The Redis engine, for stores that replicate by consensus: RedisRaft, IceFireDB and others on uhaha, MemoryDB, ElastiCache with durability sync; and
// for a plain Redis that flushes every write. Only one shard is supported, so one node leads for all keys.
//
// It uses SETNX, SET, GET, MGET, DEL, PING, AUTH and CLUSTER SLOTS in RESP 2. All these engines support them, and no other command is needed.
//
// Reads count as linearizable in two cases. Either the user says so with ?reads=linearizable, which is right for RedisRaft with quorum reads,
// MemoryDB and ElastiCache. Or there is only one copy: the URL has one node, and that node has no CLUSTER SLOTS. (A user without permission for that
// command cannot know.) Otherwise reads count as possibly stale, because these commands do not tell whether a leader asks a quorum before it reads. A
// store that was taken for a single copy is never left for another node, whatever it replies.

import { SeataError } from '../../base/errors.ts'
import {
  checkExpected,
  checkSize,
  chunked,
  type Expected,
  type Lane,
  MAX_VALUE_BYTES,
  type Storage,
  StorageError,
  StoreUnavailable
} from '../common/port.ts'
import { Channel } from './channel.ts'
import { Connection, CredentialsRefused, NodeError, type Reply } from './connection.ts'
import { Leader } from './leader.ts'
import { leadersIn } from './replies.ts'
import { REDIS_TUNING, type RedisTuning } from './tuning.ts'
import { parseRedisUrl, type RedisAddress } from './url.ts'

/** Keys per MGET. Values are at most 1 MiB, so this limits the size of a reply. Replay reads 32 keys at a time. */
const KEYS_PER_READ = 8
const KEYS_PER_DELETE = 128

/**
 * Rejects with SEATA_STORE_OPEN_FAILED if the URL is invalid, if no node answers until `signal` or for `openMs`, or if a node refuses the
 * credentials.
 */
export async function openRedis(
  url: string,
  tuning: RedisTuning = REDIS_TUNING,
  signal?: AbortSignal
): Promise<Storage> {
  const address = parseRedisUrl(url)
  const { first, leaders } = await findLeader(address, tuning, signal)
  if (leaders !== null && leaders.length > 1) {
    throw openFailed(address, `its slots have ${leaders.length} leaders, but only one shard is supported`)
  }
  const single = address.nodes.length === 1 && leaders === null && address.reads === null
  const leader = new Leader(address.nodes, leaders?.[0] ?? first, !single)
  const connect = (node: string) => Connection.open(node, address, tuning)
  const channels = Array.from({ length: address.connections }, () => new Channel(leader, connect, tuning))
  return {
    url: address.url,
    linearizableReads: single || address.reads === 'linearizable',
    maxValueBytes: MAX_VALUE_BYTES,
    lane: (name) => new RedisLane(channels[hashOf(name) % channels.length]!),
    close: async () => {
      await Promise.all(channels.map((channel) => channel.close()))
    }
  }
}

/** A simple hash that gives consecutive numbers, such as fragment numbers, consecutive results. */
function hashOf(name: string): number {
  let place = 0
  for (const char of name) place = (place * 31 + char.codePointAt(0)!) % 2 ** 32
  return place
}

/**
 * Tries the nodes in turn until one answers: each at least once, unless `signal` ends it. `leaders` are the leaders in CLUSTER SLOTS, or null if the
 * node does not support that command.
 */
async function findLeader(
  address: RedisAddress,
  tuning: RedisTuning,
  signal: AbortSignal | undefined
): Promise<{ first: string; leaders: readonly string[] | null }> {
  const end = performance.now() + tuning.openMs
  const failures = new Map<string, string>()
  for (let i = 0; i < address.nodes.length || performance.now() < end; i++) {
    const node = address.nodes[i % address.nodes.length]!
    try {
      return await probeNode(node, address, tuning)
    } catch (error) {
      failures.set(node, `${node}: ${(error as Error).message}`)
      if (error instanceof CredentialsRefused) throw openFailed(address, [...failures.values()].join('; '))
    }
    if (signal?.aborted) break
    await new Promise((resolve) => setTimeout(resolve, tuning.pauseMaxMs))
  }
  const reasons = [...failures.values()].join('; ')
  throw openFailed(address, reasons, new StoreUnavailable(reasons))
}

async function probeNode(node: string, address: RedisAddress, tuning: RedisTuning) {
  const connection = await Connection.open(node, address, tuning)
  try {
    await connection.send(['PING']).catch((error: Error) => {
      throw /^NO(?:AUTH|PERM)/.test(error.message) ? new CredentialsRefused(error.message) : error
    })
    const slots = await connection.send(['CLUSTER', 'SLOTS']).catch((error) => {
      if (error instanceof NodeError) return MAY_HAVE_COPIES.test(error.message) ? [] : null
      throw error
    })
    return { first: node, leaders: slots === null ? null : leadersIn(slots, node) }
  } finally {
    connection.drop('closed')
  }
}

/** Errors that do not tell whether there are other copies. */
const MAY_HAVE_COPIES = /^(?:NOPERM|LOADING|CLUSTERDOWN|NOCLUSTER)|permission/i

function openFailed(address: RedisAddress, why: string, cause?: StorageError): SeataError {
  return new SeataError('SEATA_STORE_OPEN_FAILED', [address.url, why], cause)
}

class RedisLane implements Lane {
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
    if (reply !== 0 && reply !== 1) throw unexpectedReply('SETNX', reply)
    if (after) checkExpected(after, earlier)
    return reply === 1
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
    const reply = await this.#channel.call(true, ['MGET', ...keys])
    if (!Array.isArray(reply) || reply.length !== keys.length) throw unexpectedReply('MGET', reply)
    return reply.map((value) => bytesIn('MGET', value))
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

function bytesIn(command: string, reply: Reply): Buffer | null {
  if (reply !== null && !Buffer.isBuffer(reply)) throw unexpectedReply(command, reply)
  return reply
}

function unexpectedReply(command: string, reply: Reply): StorageError {
  return new StorageError(`the answer to ${command} cannot be understood: ${String(reply).slice(0, 100)}`)
}
