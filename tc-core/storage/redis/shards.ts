// Sends each command to the shard that has its slot, also while the slot migrates key by key.

import { setTimeout as sleep } from 'node:timers/promises'
import { backoff } from '../../base/timing.ts'
import { StorageError } from '../common/port.ts'
import { Channel } from './channel.ts'
import type { Connection, Reply } from './connection.ts'
import { Leader } from './leader.ts'
import { Redirect } from './replies.ts'
import { rangesIn, SLOTS, type SlotRange, slotOf, UNKNOWN_HOST } from './slots.ts'
import type { RedisTuning } from './tuning.ts'

/**
 * What a command with several keys gives while its slot migrates: they may be on two nodes, so each has to be asked for
 * alone.
 */
export const KEY_BY_KEY = Symbol('key by key')

export interface ShardsOptions {
  /** The nodes in the URL. */
  readonly seeds: readonly string[]
  /** Connections to each shard. */
  readonly connections: number
  readonly tuning: RedisTuning
  connect(node: string): Promise<Connection>
}

export interface Command {
  /** Chooses the connection. */
  readonly lane: number
  readonly name: 'GET' | 'MGET' | 'SET' | 'SETNX' | 'DEL'
  /** The keys must all be in one slot. */
  readonly keys: readonly string[]
  readonly value?: Buffer
  /** Until when the command may be sent again, as a time of performance.now(). */
  readonly end: number
}

interface Shard {
  readonly leader: Leader
  readonly channels: readonly Channel[]
}

export class Shards {
  readonly #options: ShardsOptions
  /** By slot: the leader of its shard, as far as we know. A wrong one answers with MOVED. */
  readonly #owners: string[]
  /** By the node that led when they were opened. */
  readonly #shards = new Map<string, Shard>()
  #ranges: readonly SlotRange[] = []
  #refreshing: Promise<void> | null = null
  #isClosed = false

  constructor(ranges: readonly SlotRange[], options: ShardsOptions) {
    this.#options = options
    this.#owners = new Array<string>(SLOTS).fill(ranges[0]!.nodes[0]!)
    this.#adopt(ranges)
  }

  /** The nodes of each shard, its leader first. */
  get nodes(): (readonly string[])[] {
    return [...new Map(this.#ranges.map(({ nodes }) => [nodes[0], nodes])).values()]
  }

  hostnameOf(node: string): string | undefined {
    return this.#ranges.find(({ hostnames }) => hostnames?.has(node))?.hostnames?.get(node)
  }

  ownerOf(key: string): string {
    return this.#owners[slotOf(key)]!
  }

  /**
   * Rejects with StorageError.
   * @param onRedirect called at each redirect, after which the command may take effect later than one that was sent
   * after it
   */
  async send({ lane, name, keys, value, end }: Command, onRedirect?: () => void): Promise<Reply> {
    const slot = slotOf(keys[0]!)
    const args = value ? [name, ...keys, value] : [name, ...keys]
    // Only the source knows whether a key has left it. If the target were asked first, it would create a key that the
    // source still has.
    let target: string | null = null
    for (let redirects = 0; ; redirects++) {
      const { channels } = this.#shardAt(target ?? this.#owners[slot]!)
      let reply: Reply
      try {
        reply = await channels[lane % channels.length]!.call(name.endsWith('GET'), args, target !== null)
      } catch (error) {
        void this.refresh()
        throw error
      }
      if (!(reply instanceof Redirect)) return reply
      onRedirect?.()
      if (reply.kind !== 'MOVED' && keys.length > 1) return KEY_BY_KEY
      const isUnknown: boolean = reply.node.startsWith(`${UNKNOWN_HOST}:`)
      target = reply.kind === 'ASK' && !isUnknown ? reply.node : null
      // The node has no name, but the table of slots has its IP address once the slot has moved there.
      if (isUnknown) await this.refresh()
      else if (reply.kind !== 'TRYAGAIN') {
        if (reply.kind === 'MOVED') this.#owners[slot] = reply.node
        this.#shardAt(reply.node).leader.node = reply.node
      }
      const advice = isUnknown ? '. Set cluster-announce-hostname on every node' : ''
      if (performance.now() >= end) throw new StorageError(`no node accepts slot ${slot}: ${reply.text}${advice}`)
      // Two nodes may name each other for a moment.
      const { pauseMinMs, pauseMaxMs } = this.#options.tuning
      if (!target && redirects > 0) await sleep(backoff(redirects, pauseMinMs, pauseMaxMs))
    }
  }

  #shardAt(node: string): Shard {
    if (this.#isClosed) throw new StorageError('the store is closed')
    let shard = this.#shards.get(node)
    if (shard) return shard
    const { connections, connect, tuning } = this.#options
    // If the node fails, its replicas are tried: one of them takes over.
    const leader = new Leader(this.nodes.find((nodes) => nodes.includes(node)) ?? [node], node, false)
    shard = { leader, channels: Array.from({ length: connections }, () => new Channel(leader, connect, tuning, true)) }
    this.#shards.set(node, shard)
    return shard
  }

  /** Reads the table of slots again: a node that is gone does not say where its slots went. Never rejects. */
  refresh(): Promise<void> {
    return (this.#refreshing ??= this.#refresh().finally(() => {
      this.#refreshing = null
    }))
  }

  async #refresh(): Promise<void> {
    const { seeds, connect } = this.#options
    for (const node of new Set([...this.nodes.flat(), ...seeds])) {
      if (this.#isClosed) return
      const connection = await connect(node).catch(() => null)
      const ranges = rangesIn(await connection?.send(['CLUSTER', 'SLOTS']).catch(() => null), node)
      connection?.drop('closed')
      if (ranges.length > 0) return this.#adopt(ranges)
    }
  }

  #adopt(ranges: readonly SlotRange[]): void {
    this.#ranges = ranges
    for (const { first, last, nodes } of ranges) this.#owners.fill(nodes[0]!, first, last + 1)
    const owners = new Set(this.#owners)
    for (const [node, { channels }] of this.#shards) {
      if (owners.has(node)) continue
      this.#shards.delete(node)
      for (const channel of channels) void channel.close()
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    const channels = [...this.#shards.values()].flatMap((shard) => shard.channels)
    await Promise.all([this.#refreshing, ...channels.map((channel) => channel.close())])
  }
}
