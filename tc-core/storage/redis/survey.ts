// Asks every node of a Redis-compatible store whether it lives, how much memory it uses, and whether it is safe. The protocol has no common way to ask for the lag.

import type { StoreMember } from '../common/port.ts'
import type { Connection } from './connection.ts'
import { unsafeSettings } from './unsafe.ts'
import type { RedisAddress } from './url.ts'

const SILENT = { role: 'unknown', lag: null, usedBytes: null, quotaBytes: null } as const

export class RedisSurvey {
  readonly #connect: (node: string) => Promise<Connection>
  readonly #connections = new Map<string, Connection>()
  readonly #address: RedisAddress
  /** Each refusal would add to the server's log of denied commands. */
  readonly #withoutConfig = new WeakSet<Connection>()
  #isClosed = false

  constructor(connect: (node: string) => Promise<Connection>, address: RedisAddress) {
    this.#address = address
    this.#connect = connect
  }

  /** @param shards the nodes of each shard */
  members(shards: readonly (readonly string[])[], leads: (node: string) => boolean): Promise<StoreMember[][]> {
    for (const node of this.#connections.keys()) if (!shards.flat().includes(node)) this.#drop(node)
    return Promise.all(
      shards.map(async (nodes) => {
        const members = (await Promise.all(nodes.map((node) => this.#ask(node, leads(node))))).flat()
        // A replica that has just failed may be in both lists.
        return [...new Map(members.map((member) => [member.name, member])).values()]
      })
    )
  }

  /** The node, and the failed replicas of a leader. */
  async #ask(node: string, leads: boolean): Promise<StoreMember[]> {
    const about = { name: node, address: node, lag: null }
    try {
      const connection = await this.#connectionTo(node)
      const info = String(await connection.sendOptional(['INFO']))
      const bytes = (field: string) => Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(info)?.[1]) || null
      const config = /^aof_enabled:/m.test(info) ? await this.#configOf(connection) : null
      const isShard = /^cluster_enabled:1/m.test(info)
      const member: StoreMember = {
        ...about,
        role: leads ? 'leader' : 'follower',
        trouble: null,
        usedBytes: bytes('used_memory'),
        quotaBytes: bytes('maxmemory'),
        unsafe: unsafeSettings(info, config, this.#address.isDurable),
        ...(isShard && { servesAlone: true })
      }
      const nodes = isShard && leads ? await connection.sendOptional(['CLUSTER', 'NODES']) : ''
      return [member, ...failedReplicasIn(String(nodes))]
    } catch (error) {
      this.#drop(node)
      return [{ ...about, ...SILENT, trouble: (error as Error).message }]
    }
  }

  async #configOf(connection: Connection): Promise<unknown> {
    if (this.#withoutConfig.has(connection)) return null
    const config = await connection.sendOptional(['CONFIG', 'GET', '*appendfsync*'])
    if (config === null) this.#withoutConfig.add(connection)
    return config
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

/** CLUSTER SLOTS leaves them out. A line of CLUSTER NODES begins with id, address, flags, and the id of the leader. */
function failedReplicasIn(nodes: string): StoreMember[] {
  const lines = nodes.split('\n').map((line) => line.split(' '))
  const [own] = lines.find(([, , flags]) => flags?.includes('myself')) ?? []
  return lines.flatMap(([, at = '', flags = '', leader]) => {
    const address = at.split('@')[0]!
    const hasFailed = leader === own && flags.split(',').includes('fail')
    return hasFailed ? { ...SILENT, name: address, address, trouble: 'its cluster reports it as failed' } : []
  })
}
