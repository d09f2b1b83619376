// The Redis engine, for stores that replicate by consensus: RedisRaft, IceFireDB and others on uhaha, MemoryDB,
// ElastiCache with durability sync; and for a plain Redis that flushes every write. A Redis Cluster may have several
// shards; elsewhere one node leads for all keys.
//
// It uses SETNX, SET, GET, DEL, PING and AUTH in RESP 2, and MGET and CLUSTER SLOTS if the store has them. A Redis
// Cluster also gets CLUSTER MYID and ASKING, and INFO tells the memory of a node that has it. QuarkDB has other
// commands and rules, which are in quarkdb.ts.
//
// Reads count as linearizable in two cases. Either the user says so with ?reads=linearizable, which is right for
// RedisRaft with quorum reads, MemoryDB and ElastiCache. Or there is only one copy: the URL has one node, and that node
// has no CLUSTER SLOTS. (A user without permission for that command cannot know.) Otherwise reads count as possibly
// stale, because these commands do not tell whether a leader asks a quorum before it reads. A store that was taken for
// a single copy is never left for another node, whatever it replies.

import { SeataError } from '../../base/errors.ts'
import type { StoreFailureKind } from '../../base/store-failure.ts'
import {
  clearestKind,
  kindOfError,
  MAX_VALUE_BYTES,
  NO_PROMISES,
  type Storage,
  type StorageError,
  StoreUnavailable
} from '../common/port.ts'
import { Channel } from './channel.ts'
import { Connection, CredentialsRefused, NodeError } from './connection.ts'
import { RedisLane } from './lane.ts'
import { Leader } from './leader.ts'
import { isQuarkDb, openQuarkDb } from './quarkdb.ts'
import { isUnknownCommand } from './replies.ts'
import { ShardedLane } from './sharded-lane.ts'
import { Shards } from './shards.ts'
import { rangesIn, SLOTS, type SlotRange } from './slots.ts'
import { RedisSurvey } from './survey.ts'
import { REDIS_TUNING, type RedisTuning, TLS_TUNING } from './tuning.ts'
import { parseRedisUrl, type RedisAddress, splitNode } from './url.ts'

/**
 * Rejects with SEATA_STORE_OPEN_FAILED if the URL is invalid, if no node answers until `signal` or for `openMs`, or if
 * a node refuses the credentials.
 */
export async function openRedis(url: string, given?: RedisTuning, signal?: AbortSignal): Promise<Storage> {
  const address = parseRedisUrl(url)
  const tuning = given ?? (address.tls ? TLS_TUNING : REDIS_TUNING)
  const { first, ranges, kind } = await findLeader(address, tuning, signal)
  if (kind === 'quarkdb') return openQuarkDb(address, first, tuning)
  if (kind === 'cluster') return sharded(address, ranges!, tuning)
  const single = address.nodes.length === 1 && ranges === null && address.reads === null
  const leader = new Leader(address.nodes, ranges?.[0]?.nodes[0] ?? first, !single)
  const connect = (node: string) => Connection.open(node, address, tuning)
  const channels = Array.from({ length: address.connections }, () => new Channel(leader, connect, tuning))
  const survey = new RedisSurvey(connect, address, false)
  return {
    url: address.url,
    profile: { ...NO_PROMISES, linearizableReads: single || address.reads === 'linearizable' },
    maxValueBytes: MAX_VALUE_BYTES,
    lane: (name) => new RedisLane(channels[hashOf(name) % channels.length]!),
    members: () => survey.members([address.nodes], (node) => leader.isKnownToLead(node)),
    close: async () => {
      survey.close()
      await Promise.all(channels.map((channel) => channel.close()))
    }
  }
}

function sharded(address: RedisAddress, ranges: readonly SlotRange[], tuning: RedisTuning): Storage {
  // A cluster announces IP addresses by default, and certificates mostly have only names.
  const given = address.nodes.map((node) => splitNode(node).host)
  const connect = (node: string): Promise<Connection> =>
    Connection.open(node, { ...address, aliases: [shards.hostnameOf(node) ?? [], given].flat() }, tuning)
  const shards = new Shards(ranges, { seeds: address.nodes, connections: address.connections, tuning, connect })
  const survey = new RedisSurvey(connect, address, true)
  const leads = (node: string) => shards.nodes.some(([leader]) => leader === node)
  return {
    url: address.url,
    profile: { ...NO_PROMISES, linearizableReads: address.reads === 'linearizable' },
    maxValueBytes: MAX_VALUE_BYTES,
    lane: (name) => new ShardedLane(shards, hashOf(name), tuning),
    shardOf: (key) => shards.ownerOf(key),
    members: () => shards.refresh().then(() => survey.members(shards.nodes, leads)),
    close: () => {
      survey.close()
      return shards.close()
    }
  }
}

/** What the first node that has answered says about the store. */
interface Found {
  readonly first: string
  /** Null if the node does not support CLUSTER SLOTS. */
  readonly ranges: readonly SlotRange[] | null
  /** A `cluster` has several shards, or may get more at any time. */
  readonly kind: 'unsharded' | 'cluster' | 'quarkdb'
}

/** A simple hash that gives consecutive numbers, such as fragment numbers, consecutive results. */
function hashOf(name: string): number {
  let place = 0
  for (const char of name) place = (place * 31 + char.codePointAt(0)!) % 2 ** 32
  return place
}

/** Tries the nodes in turn until one answers: each at least once, unless `signal` ends it. */
async function findLeader(address: RedisAddress, tuning: RedisTuning, signal: AbortSignal | undefined): Promise<Found> {
  const end = performance.now() + tuning.openMs
  const failures = new Map<string, string>()
  const kinds = new Map<string, StoreFailureKind | undefined>()
  for (let i = 0; i < address.nodes.length || performance.now() < end; i++) {
    const node = address.nodes[i % address.nodes.length]!
    try {
      return await probeNode(node, address, tuning)
    } catch (error) {
      failures.set(node, `${node}: ${(error as Error).message}`)
      kinds.set(node, kindOfError(error))
      if (error instanceof CredentialsRefused) throw openFailed(address, [...failures.values()].join('; '), error)
    }
    if (signal?.aborted) break
    await new Promise((resolve) => setTimeout(resolve, tuning.pauseMaxMs))
  }
  const reasons = [...failures.values()].join('; ')
  throw openFailed(address, reasons, new StoreUnavailable(reasons, { kind: clearestKind([...kinds.values()]) }))
}

async function probeNode(node: string, address: RedisAddress, tuning: RedisTuning): Promise<Found> {
  const connection = await Connection.open(node, address, tuning)
  try {
    await connection.ping()
    const slots = await connection.send(['CLUSTER', 'SLOTS']).catch((error) => {
      if (!(error instanceof NodeError)) throw error
      if (MAY_HAVE_COPIES.test(error.message)) return REFUSED
      return isUnknownCommand(error.message) ? UNKNOWN : null
    })
    if (slots === UNKNOWN && (await isQuarkDb(connection))) return { first: node, ranges: null, kind: 'quarkdb' }
    const ranges = slots === null || slots === UNKNOWN ? null : rangesIn(slots, node)
    const shards = new Set(ranges?.map(({ nodes }) => nodes[0])).size
    const isCluster = shards > 1 || (ranges !== null && (await isClusterNode(connection)))
    if (!isCluster || shards > 0) return { first: node, ranges, kind: isCluster ? 'cluster' : 'unsharded' }
    if (slots !== REFUSED) throw new Error('the Redis Cluster is not formed yet: no node has slots')
    // Redirects tell where the slots are.
    return { first: node, ranges: [{ first: 0, last: SLOTS - 1, nodes: [node] }], kind: 'cluster' }
  } finally {
    connection.drop('closed')
  }
}

/** Raft stores imitate CLUSTER SLOTS to name their leader, but their nodes have no ids. */
async function isClusterNode(connection: Connection): Promise<boolean> {
  if (/^[0-9a-f]{40}$/.test(String(await connection.sendOptional(['CLUSTER', 'MYID'])))) return true
  return /^redis_mode:cluster|^server_mode:cluster/m.test(String(await connection.sendOptional(['INFO'])))
}

const REFUSED = Symbol('refused')
const UNKNOWN = Symbol('unknown command')

/** Errors that do not tell whether there are other copies. */
const MAY_HAVE_COPIES = /^(?:NOPERM|LOADING|CLUSTERDOWN|NOCLUSTER)|permission/i

function openFailed(address: RedisAddress, why: string, cause?: StorageError): SeataError {
  return new SeataError('SEATA_STORE_OPEN_FAILED', [address.url, why], cause)
}
