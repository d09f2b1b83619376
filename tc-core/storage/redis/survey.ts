// Asks every node of a Redis-compatible store whether it lives, and how much memory it uses. The protocol has no common way to ask for the lag.

import type { StoreMember } from '../common/port.ts'
import { type Connection, NodeError } from './connection.ts'

export class RedisSurvey {
  readonly #connect: (node: string) => Promise<Connection>
  readonly #connections = new Map<string, Connection>()
  #isClosed = false

  constructor(connect: (node: string) => Promise<Connection>) {
    this.#connect = connect
  }

  /** @param shards the nodes of each shard */
  members(shards: readonly (readonly string[])[], leads: (node: string) => boolean): Promise<StoreMember[][]> {
    for (const node of this.#connections.keys()) if (!shards.flat().includes(node)) this.#drop(node)
    return Promise.all(shards.map((nodes) => Promise.all(nodes.map((node) => this.#ask(node, leads(node))))))
  }

  async #ask(node: string, leads: boolean): Promise<StoreMember> {
    const about = { name: node, address: node, lag: null }
    try {
      const info = await (await this.#connectionTo(node)).send(['INFO', 'memory']).catch((error: Error) => {
        // Not all engines have the command, and not all users may call it.
        if (!(error instanceof NodeError)) throw error
      })
      const bytes = (field: string) => Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(String(info))?.[1]) || null
      const role = leads ? 'leader' : 'follower'
      return { ...about, role, trouble: null, usedBytes: bytes('used_memory'), quotaBytes: bytes('maxmemory') }
    } catch (error) {
      this.#drop(node)
      return { ...about, role: 'unknown', trouble: (error as Error).message, usedBytes: null, quotaBytes: null }
    }
  }

  async #connectionTo(node: string): Promise<Connection> {
    const known = this.#connections.get(node)
    if (known?.up) return known
    const connection = await this.#connect(node)
    this.#drop(node)
    this.#connections.set(node, connection)
    if (this.#isClosed) this.close()
    return connection
  }

  #drop(node: string): void {
    this.#connections.get(node)?.drop('closed')
    this.#connections.delete(node)
  }

  close(): void {
    this.#isClosed = true
    for (const node of this.#connections.keys()) this.#drop(node)
  }
}
